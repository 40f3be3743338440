//! Parses the messages and tool outputs in a request to run an agent, and resolves the files, documents and tools that
//! they name.

use crate::models::{Image, Message, ToolCall, as_text};
use crate::tools::{self, Invocation};
use crate::{Caller, Error, Result, Runtime};
use formwork_model::{ErrorCode, Json, ProjectId};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// How many documents and tool outputs one request may name.
const MOST_RESOLVED: usize = 32;
const MOST_IMAGES: usize = 20;
/// The most bytes of all images of a request.
const LARGEST_IMAGES: usize = 20 << 20;

/// Who speaks in a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Role {
    #[default]
    User,
    Assistant,
    System,
}

#[derive(Deserialize)]
struct RequestMessage {
    role: Role,
    #[serde(default)]
    content: Json,
}

/// A part of a message, as SOAT, the AI SDK or one of OpenAI's two APIs writes it.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Part {
    Text {
        text: String,
    },
    #[serde(alias = "image_url", alias = "input_image", alias = "file")]
    Image {
        #[serde(alias = "image_url", alias = "data")]
        image: Option<Source>,
        file_id: Option<String>,
    },
    Document {
        document_id: String,
    },
    ToolOutput {
        tool_id: String,
        action: Option<String>,
        #[serde(default)]
        input: Json,
        output_path: Option<String>,
    },
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Source {
    Text(String),
    Object { url: String },
}

impl Part {
    /// Parses one part. A plain string, or an object with `text`, is a text part even without a `type`.
    fn from_json(part: &Json) -> Option<Self> {
        let text = part.as_str().or_else(|| part.get("text")?.as_str());
        text.map(|text| Self::Text { text: text.to_owned() }).or_else(|| Self::deserialize(part).ok())
    }
}

/// The role and the parts of the message at an index.
fn parse(index: usize, message: &Json) -> Result<(Role, Vec<Part>)> {
    let RequestMessage { role, content } = RequestMessage::deserialize(message)
        .map_err(|_| Error::invalid(format!("`messages[{index}].role` must be `user` or `assistant`")))?;
    if role == Role::System {
        let problem = "A message cannot have the role `system`. Put the system prompt in `instructions`.";
        return Err(Error::wire(ErrorCode::SystemMessageNotAllowed, problem));
    }
    let parts = content.as_array().map_or(std::slice::from_ref(&content), Vec::as_slice);
    let parts: Vec<Part> = parts.iter().map(Part::from_json).collect::<Option<_>>().ok_or_else(|| {
        Error::invalid(format!(
            "`messages[{index}].content` must be a string, a part or a list of parts. A part is `{{type: text, text}}`, \
             `{{type: image, image or file_id}}`, `{{type: document, document_id}}` or `{{type: tool_output, tool_id}}`"
        ))
    })?;
    if role != Role::User && parts.iter().any(|part| matches!(part, Part::Image { .. })) {
        return Err(Error::invalid(format!("`messages[{index}]` has an image, so its role must be `user`")));
    }
    Ok((role, parts))
}

/// Reads the `messages` of a request: roles `user` and `assistant`, with files, documents and tool outputs resolved.
pub async fn read_messages(
    runtime: &Runtime,
    caller: &Caller,
    project: &ProjectId,
    messages: &Json,
) -> Result<Vec<Message>> {
    let messages = messages.as_array().filter(|messages| !messages.is_empty());
    let messages = messages
        .ok_or_else(|| Error::invalid("`messages` must be a list of at least one `{role, content}`"))?;
    let messages: Vec<_> =
        messages.iter().enumerate().map(|(at, message)| parse(at, message)).collect::<Result<_>>()?;
    let count = |is: fn(&&Part) -> bool| messages.iter().flat_map(|(_, parts)| parts).filter(is).count();
    if count(|part| matches!(part, Part::Document { .. } | Part::ToolOutput { .. })) > MOST_RESOLVED {
        return Err(Error::invalid(format!(
            "`messages` can name {MOST_RESOLVED} documents and tools at most"
        )));
    }
    if count(|part| matches!(part, Part::Image { .. })) > MOST_IMAGES {
        return Err(Error::invalid(format!("`messages` can have {MOST_IMAGES} images at most")));
    }
    let reader = Reader { runtime, caller, project };
    // The images come first, so that no tool has run if one of them is refused.
    let images = Box::pin(reader.images(&messages)).await?;
    let mut read = Vec::new();
    for ((role, parts), images) in messages.into_iter().zip(images) {
        let mut texts = Vec::new();
        for part in parts {
            texts.extend(Box::pin(reader.text(part)).await?);
        }
        let content = texts.join("\n");
        read.push(if role == Role::User {
            Message::User { content, images }
        } else {
            Message::assistant(content)
        });
    }
    Ok(read)
}

/// Resolves the parts of messages with the caller's permissions.
struct Reader<'a> {
    runtime: &'a Runtime,
    caller: &'a Caller,
    project: &'a ProjectId,
}

impl Reader<'_> {
    /// The images of each message.
    async fn images(&self, messages: &[(Role, Vec<Part>)]) -> Result<Vec<Vec<Image>>> {
        let mut all = Vec::new();
        let mut bytes = 0;
        for (index, (_, parts)) in messages.iter().enumerate() {
            let mut images = Vec::new();
            for part in parts {
                let Part::Image { image, file_id } = part else { continue };
                let image = match (image, file_id) {
                    (Some(Source::Text(url) | Source::Object { url }), None) => Image::parse(url),
                    (None, Some(id)) => {
                        // The file must be in this project. The download checks the caller's permission.
                        self.runtime.get(self.project, "file", id).await?;
                        let resources = &self.runtime.control.resources;
                        Image::from_bytes(&resources.download_file(&self.caller.principal, id).await?.bytes)
                    }
                    _ => Err("needs either its data or URL, or a `file_id`"),
                };
                let image =
                    image.map_err(|why| Error::invalid(format!("The image in `messages[{index}]` {why}")))?;
                bytes += size(&image);
                if bytes > LARGEST_IMAGES {
                    let most = LARGEST_IMAGES >> 20;
                    return Err(Error::invalid(format!(
                        "The images in `messages` can have {most} MiB at most"
                    )));
                }
                images.push(image);
            }
            all.push(images);
        }
        Ok(all)
    }

    /// The text of a part, or `None` for an image. A document is loaded, and a `tool_output` part calls its tool.
    async fn text(&self, part: Part) -> Result<Option<String>> {
        let Self { runtime, caller, project } = *self;
        Ok(Some(match part {
            Part::Image { .. } => return Ok(None),
            Part::Text { text } => text,
            Part::Document { document_id: id } => {
                // The document must be in this project. The second read checks the caller's permission.
                runtime.get(project, "document", &id).await?;
                let document =
                    runtime.control.resources.get(&caller.principal, &"document".into(), &id).await?;
                let text = document["content"].as_str().map(str::to_owned);
                text.ok_or_else(|| {
                    Error::invalid(format!("The document '{id}' has no text that can be shown"))
                })?
            }
            Part::ToolOutput { tool_id, action, input, output_path } => {
                let tool = runtime.get(project, "tool", &tool_id).await?;
                let permit = runtime.authorise(caller, "tools:CallTool", &tool).await?;
                runtime.audit(permit).await?;
                let call = Invocation { action, input, ..Invocation::default() };
                let output = tools::call(runtime, caller, &tool, call).await?;
                let path = output_path.unwrap_or_default();
                as_text(select(&output, &path).ok_or_else(|| {
                    Error::invalid(format!(
                        "The result of the tool '{tool_id}' has nothing at the `output_path` `{path}`. A path has only \
                         names and indexes, such as `.items[0].text`"
                    ))
                })?)
            }
        }))
    }
}

/// The value at a path such as `.items[0].text` or `items.0.text`.
fn select<'v>(value: &'v Json, path: &str) -> Option<&'v Json> {
    if path.contains("[]") {
        return None;
    }
    path.split(['.', '[', ']']).filter(|name| !name.is_empty()).try_fold(value, |value, name| match value {
        Json::Array(items) => items.get(name.parse::<usize>().ok()?),
        _ => value.get(name),
    })
}

/// How many bytes of an image the request holds.
fn size(image: &Image) -> usize {
    match image {
        Image::Data { data, .. } => data.trim_end_matches('=').len() * 3 / 4,
        Image::Url { url } => url.len(),
    }
}

/// A message as records and responses show it: without a provider's reasoning data and the bytes of images.
pub(super) fn shown(message: &Message) -> Json {
    let described = |image: &Image| match image {
        Image::Data { media_type, .. } => json!({ "media_type": media_type, "size": size(image) }),
        Image::Url { url } => json!({ "url": url }),
    };
    match message {
        Message::User { content, images } if !images.is_empty() => {
            json!({ "role": Role::User, "content": content, "images": images.iter().map(described).collect::<Json>() })
        }
        Message::Assistant { content, tool_calls, .. } => {
            json!(Message::Assistant {
                content: content.clone(),
                tool_calls: tool_calls.clone(),
                reasoning: None
            })
        }
        _ => json!(message),
    }
}

/// Reads `tool_outputs`, which must answer each pending call exactly once.
pub(super) fn read_outputs(outputs: &Json, pending: &[ToolCall]) -> Result<Vec<(String, Json)>> {
    #[derive(Deserialize)]
    struct Output {
        tool_call_id: String,
        output: Json,
    }
    let outputs = Vec::<Output>::deserialize(outputs).ok().filter(|outputs| {
        outputs.len() == pending.len()
            && pending.iter().all(|call| outputs.iter().any(|output| output.tool_call_id == call.id))
    });
    let outputs = outputs.ok_or_else(|| {
        let ids: Vec<&str> = pending.iter().map(|call| call.id.as_str()).collect();
        let message = format!(
            "`tool_outputs` must have one `{{tool_call_id, output}}` for each of: {}",
            ids.join(", ")
        );
        Error::invalid(message).with("tool_call_ids", json!(ids))
    })?;
    Ok(outputs.into_iter().map(|output| (output.tool_call_id, output.output)).collect())
}
