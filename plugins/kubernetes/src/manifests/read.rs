//! Reads the objects of a file as `kubectl` does: YAML 1.1 documents or JSON values, with lists flattened.

use super::{KUSTOMIZE_INPUT, Lines, Place, Problem, ProblemKind};
use formwork_core_model::Json;
use pkl_data::read::yaml;
use pkl_data::tree::Tree;
use serde_json::Map;

/// How deep a manifest may be nested. The deepest published CRDs have about 40 levels.
const DEEPEST: usize = 100;
/// How many aliases of collections a document may have.
const MOST_ALIASES: usize = 10_000;

/// One object.
#[derive(Clone, Debug)]
pub struct Manifest {
    /// The start of its document.
    pub place: Place,
    /// Its `apiVersion`.
    pub api_version: String,
    /// Its `kind`.
    pub kind: String,
    /// The whole object.
    pub object: Json,
}

/// The objects in a file's text. Empty documents are skipped.
///
/// # Errors
/// The text is neither YAML nor JSON, or a document is not a Kubernetes object.
pub fn read(file: &str, text: &str) -> Result<Vec<Manifest>, Problem> {
    let place = |line| Place { file: file.to_owned(), line };
    let mut manifests = Vec::new();
    if text.trim_start().starts_with('{')
        && let Ok(values) =
            serde_json::Deserializer::from_str(text).into_iter().collect::<Result<Vec<Json>, _>>()
    {
        for value in values {
            add_objects(&mut manifests, &place(1), value, &[])?;
        }
        return Ok(manifests);
    }
    let pasted = || formwork_rules::pasted_text_hint(text).map(|hint| format!("; {hint}"));
    let options =
        yaml::Options { use_mapping: true, max_collection_aliases: MOST_ALIASES, ..Default::default() };
    for (lines_before, document) in documents(text) {
        let is_content = |line: &str| !line.trim().is_empty() && !line.trim().starts_with(['#', '-', '%']);
        let start = place(lines_before + 1 + document.lines().position(is_content).unwrap_or(0));
        let has_template = || document.contains("{{");
        let trees = yaml::parse_all(document, &options).map_err(|error| {
            let at = error.place.map_or_else(|| start.clone(), |(line, _)| place(lines_before + line));
            let hint = pasted().unwrap_or_else(|| if has_template() { TEMPLATE_HINT } else { "" }.to_owned());
            let format = if document.trim_start().starts_with('{') { "JSON or YAML" } else { "YAML" };
            at.problem(format!("invalid {format}: {}{hint}", without_values(&error)))
        })?;
        for tree in trees {
            let value = json(tree, 0).map_err(|reason| start.problem(reason))?;
            // With a no-break space after each colon, the whole document is one valid string.
            if let Some(hint) = value.is_string().then(pasted).flatten() {
                return Err(not_an_object(&start, &hint));
            }
            let lines = if value["items"].is_array() { Lines::of(document) } else { Lines::default() };
            let items: Vec<Place> = lines.items().map(|item| place(lines_before + item.line)).collect();
            add_objects(&mut manifests, &start, value, &items)?;
        }
    }
    Ok(manifests)
}

const TEMPLATE_HINT: &str = "; if this is a template, render it first, for example with `helm template`";

/// A parser's message without the scalar or the tag that it quotes, either of which may be a password.
fn without_values(error: &yaml::YamlError) -> String {
    let description = &error.description;
    match (error.quoted, description.find('`').zip(description.rfind('`'))) {
        (Some(yaml::Quoted::Tag), _) => {
            "a value has an unknown tag: put a value that begins with `!` in quotes".to_owned()
        }
        (Some(yaml::Quoted::Scalar), Some((start, end))) => {
            format!("{}…{}", &description[..start], &description[end + 1..])
        }
        _ => description.clone(),
    }
}

/// The problem with a document that is no object of Kubernetes. `reason` is the end of its message.
fn not_an_object(place: &Place, reason: &str) -> Problem {
    Problem {
        kind: ProblemKind::NotAnObject,
        ..place.problem(format!("this is not a Kubernetes object{reason}"))
    }
}

/// Splits a text before each `---`, and returns each part with the number of lines before it.
fn documents(text: &str) -> Vec<(usize, &str)> {
    let (mut parts, mut first_line, mut start, mut end, mut has_directive) = (Vec::new(), 0, 0, 0, false);
    for (number, line) in text.split_inclusive('\n').enumerate() {
        let is_marker =
            line.strip_prefix("---").is_some_and(|rest| rest.chars().next().is_none_or(char::is_whitespace));
        has_directive |= line.starts_with("%YAML");
        if is_marker && !std::mem::take(&mut has_directive) {
            parts.push((first_line, &text[start..end]));
            (first_line, start) = (number, end);
        }
        end += line.len();
    }
    parts.push((first_line, &text[start..]));
    parts
}

/// Adds an object, or the items of a list, which begin at `item_places`.
fn add_objects(
    manifests: &mut Vec<Manifest>,
    place: &Place,
    mut object: Json,
    item_places: &[Place],
) -> Result<(), Problem> {
    if object.is_null() {
        return Ok(());
    }
    let text = |name: &str| {
        let value = object[name].as_str().filter(|it| !it.is_empty()).map(str::to_owned);
        value.ok_or_else(|| not_an_object(place, &format!(": it has no `{name}`")))
    };
    let kind = text("kind")?;
    if kind == "Kustomization" && object["metadata"]["name"].is_null()
        || object["apiVersion"].as_str().is_some_and(|it| it.starts_with("kustomize.config.k8s.io/"))
    {
        let message = format!("{KUSTOMIZE_INPUT}: pass the output of `kubectl kustomize` instead");
        return Err(Problem { kind: ProblemKind::KustomizeInput, ..place.problem(message) });
    }
    let api_version = text("apiVersion")?;
    let (Some(item_kind), Some(items)) = (kind.strip_suffix("List"), object.get_mut("items")) else {
        manifests.push(Manifest { place: place.clone(), api_version, kind, object });
        return Ok(());
    };
    for (at, mut item) in items.as_array_mut().map(std::mem::take).into_iter().flatten().enumerate() {
        // The server leaves these out of the items of a typed list.
        if let Some(fields) = item.as_object_mut().filter(|_| !item_kind.is_empty()) {
            fields.entry("kind").or_insert_with(|| item_kind.into());
            fields.entry("apiVersion").or_insert_with(|| api_version.as_str().into());
        }
        add_objects(manifests, item_places.get(at).unwrap_or(place), item, &[])?;
    }
    Ok(())
}

fn json(tree: Tree, depth: usize) -> Result<Json, String> {
    if depth > DEEPEST {
        return Err(format!("the document is nested more than {DEEPEST} levels deep"));
    }
    Ok(match tree {
        Tree::Null => Json::Null,
        Tree::Bool(value) => value.into(),
        Tree::Int(value) => value.into(),
        Tree::Float(value) if value.is_finite() => value.into(),
        Tree::String(text) => (*text).into(),
        Tree::Listing(items) => {
            items.into_iter().map(|item| json(item, depth + 1)).collect::<Result<_, _>>()?
        }
        Tree::Mapping(entries) => Json::Object(object(entries, depth)?),
        _ => {
            return Err(
                "the document has a value that JSON cannot hold: write it as a quoted string".to_owned()
            );
        }
    })
}

/// A mapping with its keys as strings, and with `<<` merged into it.
fn object(entries: Vec<(Tree, Tree)>, depth: usize) -> Result<Map<String, Json>, String> {
    let mut members = Map::new();
    for (key, value) in entries {
        let key = match json(key, depth + 1)? {
            Json::String(key) => key,
            Json::Array(_) | Json::Object(_) => return Err(format!("a key is not a string{TEMPLATE_HINT}")),
            scalar => scalar.to_string(),
        };
        let merged = match json(value, depth + 1)? {
            Json::Array(merged) if key == "<<" => merged,
            merged if key == "<<" => vec![merged],
            value => {
                members.insert(key, value);
                continue;
            }
        };
        for inherited in merged {
            let Json::Object(inherited) = inherited else {
                return Err("`<<` must be given mappings".to_owned());
            };
            for (key, value) in inherited {
                members.entry(key).or_insert(value);
            }
        }
    }
    Ok(members)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn summary(text: &str) -> Vec<String> {
        let manifests = read("f", text).expect("it is valid");
        manifests.iter().map(|it| format!("{} {} {}", it.place, it.api_version, it.kind)).collect()
    }

    #[test]
    fn documents_and_lists_are_flattened_and_keep_their_lines() {
        let text = "# head\r\n---\r\n---\r\n# one\r\napiVersion: v1\r\nkind: Pod\r\n--- # two\r\n\
            kind: List\r\napiVersion: v1\r\nitems:\r\n- {apiVersion: apps/v1, kind: Deployment}\r\n\
            - {apiVersion: v1, kind: SecretList, items: [{}]}\r\n...\r\n";
        assert_eq!(summary(text), ["f:5 v1 Pod", "f:11 apps/v1 Deployment", "f:12 v1 Secret"]);
        let stream =
            "{\n\t\"apiVersion\": \"v1\", \"kind\": \"Pod\"}\n{\"apiVersion\": \"v1\", \"kind\": \"Secret\"}";
        assert_eq!(summary(stream), ["f:1 v1 Pod", "f:1 v1 Secret"]);
        assert_eq!(summary("%YAML 1.1\n---\napiVersion: a/v1\nkind: AllowList\n"), ["f:3 a/v1 AllowList"]);
    }

    #[test]
    fn scalars_and_merge_keys_are_read_as_kubectl_reads_them() {
        let text =
            "apiVersion: v1\nkind: X\nbase: &b {mode: 0644, a: 1}\nspec: {a: 2, <<: *b, 80: yes, t: 1:30}\n";
        let spec = &read("f", text).expect("it is valid")[0].object["spec"];
        assert_eq!(*spec, json!({ "a": 2, "mode": 420, "80": true, "t": "1:30" }));
    }

    #[test]
    fn an_error_names_its_line_and_the_way_out() {
        for (text, expected) in [
            ("---\n---\na: 1\na: 2\n", "f:4: invalid YAML: found duplicate key \"a\""),
            ("\nname: chart\n", "f:2: this is not a Kubernetes object: it has no `kind`"),
            ("kind: Pod\nname: {{ .Values.name }}\n", "helm template"),
            ("a: !!int secret\n", "f:1: invalid YAML: cannot read … as"),
            ("a: !secret b\n", "f:1: invalid YAML: a value has an unknown tag"),
            ("kind: Kustomization\nresources: []\n", "kubectl kustomize"),
        ] {
            let error = read("f", text).expect_err(text).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
