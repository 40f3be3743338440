//! Reads the objects of a file as `kubectl` does: YAML 1.1 documents or JSON values, with lists flattened.

use super::yaml::{self, Document, YamlError};
use super::{FileLine, KUSTOMIZE_INPUT, Lines, Problem, ProblemKind};
use formwork_core_model::Json;

/// One object.
#[derive(Clone, Debug)]
pub struct Manifest {
    /// The start of its document.
    pub place: FileLine,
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
    read_as(Origin::File, file, text)
}

/// [`read`] for the output of a chart's template.
pub(crate) fn read_rendered(template: &str, text: &str) -> Result<Vec<Manifest>, Problem> {
    read_as(Origin::Chart, template, text)
}

/// The origin of a text, which decides about the parts that Helm and `kubectl` drop without a word.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// They are an error, since they may be whole objects, and the user can correct the file.
    File,
    /// They are dropped.
    Chart,
}

/// Reads the objects of a text, as a stream of JSON values if it is one, and otherwise as YAML documents.
fn read_as(origin: Origin, file: &str, text: &str) -> Result<Vec<Manifest>, Problem> {
    let place = |line| FileLine { file: file.to_owned(), line };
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
    // Without aliases, no byte of text weighs more than this. The documents share the limit for aliases.
    let mut room = yaml::MAX_COPIED_BYTES + 16 * text.len();
    for (lines_before, document) in documents(text) {
        // A document's place is its first line that is not blank, a comment, a marker or a directive.
        let is_content = |line: &str| !line.trim().is_empty() && !line.trim().starts_with(['#', '-', '%']);
        let start = place(lines_before + 1 + document.lines().position(is_content).unwrap_or(0));
        let has_template = || document.contains("{{");
        let values = values_of(origin, document, lines_before).map_err(|YamlError { line, reason }| {
            let hint = pasted().unwrap_or_else(|| if has_template() { TEMPLATE_HINT } else { "" }.to_owned());
            let format = if document.trim_start().starts_with('{') { "JSON or YAML" } else { "YAML" };
            place(line).problem(format!("invalid {format}: {reason}{hint}"))
        })?;
        for value in values {
            room = (room.checked_sub(yaml::weight(&value, 0))).ok_or_else(|| {
                start.problem("invalid YAML: the aliases make the file too large".to_owned())
            })?;
            // With a no-break space after each colon, the whole document is one valid string.
            if let Some(hint) = value.is_string().then(pasted).flatten() {
                return Err(not_an_object(&start, &hint));
            }
            // The items of a list each get a line of their own.
            let lines = if value["items"].is_array() { Lines::from_text(document) } else { Lines::default() };
            let items: Vec<FileLine> = lines.items().map(|item| place(lines_before + item.line)).collect();
            add_objects(&mut manifests, &start, value, &items)?;
        }
    }
    Ok(manifests)
}

const TEMPLATE_HINT: &str = "; if this is a template, render it first, for example with `helm template`";

/// The values in the text between two `---`.
fn values_of(origin: Origin, text: &str, lines_before: usize) -> Result<Vec<Json>, YamlError> {
    // Where go-yaml would drop some of the text or fail, a standard YAML parser gets a try.
    match yaml::parse(text, lines_before, false) {
        Ok(Document { value, dropped: None, .. }) => Ok(vec![value]),
        Ok(Document { value, dropped: Some(mistake), .. }) => match yaml::parse_standard(text) {
            Some(values) => Ok(values),
            None if origin == Origin::Chart => Ok(vec![value]),
            None => Err(mistake),
        },
        Err(mistake) => yaml::parse_standard(text).ok_or(mistake),
    }
}

/// The problem with a document that is not a Kubernetes object. `reason` is the end of its message.
fn not_an_object(place: &FileLine, reason: &str) -> Problem {
    Problem {
        kind: ProblemKind::NotAnObject,
        ..place.problem(format!("this is not a Kubernetes object{reason}"))
    }
}

/// Splits a text before each `---`, and returns each part with the number of lines before it.
pub(super) fn documents(text: &str) -> Vec<(usize, &str)> {
    let mut parts = Vec::new();
    let mut first_line = 0;
    let mut start = 0;
    let mut end = 0;
    let mut has_directive = false;
    for (number, line) in text.split_inclusive('\n').enumerate() {
        let is_marker = line
            .strip_prefix("---")
            .is_some_and(|rest| rest.chars().next().is_none_or(|next| next.is_whitespace() || next == '#'));
        // The `---` after a `%YAML` directive belongs to the same document.
        has_directive |= line.starts_with("%YAML");
        if is_marker && !std::mem::take(&mut has_directive) {
            parts.push((first_line, &text[start..end]));
            first_line = number;
            start = end;
        }
        end += line.len();
    }
    parts.push((first_line, &text[start..]));
    parts
}

/// Adds an object, or the items of a list, which begin at `item_places`.
fn add_objects(
    manifests: &mut Vec<Manifest>,
    place: &FileLine,
    mut object: Json,
    item_places: &[FileLine],
) -> Result<(), Problem> {
    if object.is_null() {
        return Ok(());
    }
    let text = |name: &str| {
        let value = object[name].as_str().filter(|value| !value.is_empty()).map(str::to_owned);
        value.ok_or_else(|| not_an_object(place, &format!(": it has no `{name}`")))
    };
    let kind = text("kind")?;
    let is_nameless_kustomization = kind == "Kustomization" && object["metadata"]["name"].is_null();
    let is_in_kustomize_group =
        object["apiVersion"].as_str().is_some_and(|version| version.starts_with("kustomize.config.k8s.io/"));
    if is_nameless_kustomization || is_in_kustomize_group {
        let message = format!("{KUSTOMIZE_INPUT}: pass the output of `kubectl kustomize` instead");
        return Err(Problem { kind: ProblemKind::KustomizeInput, ..place.problem(message) });
    }
    let api_version = text("apiVersion")?;
    // Anything but a `List`, or a typed list such as `PodList`, is a single object.
    let (Some(item_kind), Some(items)) = (kind.strip_suffix("List"), object.get_mut("items")) else {
        manifests.push(Manifest { place: place.clone(), api_version, kind, object });
        return Ok(());
    };
    for (at, mut item) in items.as_array_mut().map(std::mem::take).into_iter().flatten().enumerate() {
        // The server leaves these out of the items of a typed list.
        if !item_kind.is_empty()
            && let Some(fields) = item.as_object_mut()
        {
            fields.entry("kind").or_insert_with(|| item_kind.into());
            fields.entry("apiVersion").or_insert_with(|| api_version.as_str().into());
        }
        add_objects(manifests, item_places.get(at).unwrap_or(place), item, &[])?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn summary(text: &str) -> Vec<String> {
        let manifests = read("f", text).expect("it is valid");
        manifests
            .iter()
            .map(|manifest| format!("{} {} {}", manifest.place, manifest.api_version, manifest.kind))
            .collect()
    }

    #[test]
    fn documents_and_lists_are_flattened_and_keep_their_lines() {
        let text = "# head\r\n---\r\n---\r\n# one\r\napiVersion: v1\r\nkind: Pod\r\n---# two\r\n\
            kind: List\r\napiVersion: v1\r\nitems:\r\n- {apiVersion: apps/v1, kind: Deployment}\r\n\
            - {apiVersion: v1, kind: SecretList, items: [{}]}\r\n...\r\n";
        assert_eq!(summary(text), ["f:5 v1 Pod", "f:11 apps/v1 Deployment", "f:12 v1 Secret"]);
        let stream =
            "{\n\t\"apiVersion\": \"v1\", \"kind\": \"Pod\"}\n{\"apiVersion\": \"v1\", \"kind\": \"Secret\"}";
        assert_eq!(summary(stream), ["f:1 v1 Pod", "f:1 v1 Secret"]);
        assert_eq!(summary("%YAML 1.1\n---\napiVersion: a/v1\nkind: AllowList\n"), ["f:3 a/v1 AllowList"]);
    }

    #[test]
    fn the_aliases_of_all_documents_share_one_limit() {
        let document = |aliases| {
            let long = "x".repeat(1 << 14);
            format!("---\napiVersion: v1\nkind: Pod\na: &a {long}\nb: [{}]\n", vec!["*a"; aliases].join(", "))
        };
        assert_eq!(summary(&document(600)).len(), 1);
        // The second text is beyond the limit of the first parser, and so is given to the standard one.
        for text in [document(600).repeat(2), document(1200)] {
            let problem = read("f", &text).expect_err("it is too large");
            assert!(problem.message.contains("the aliases make the file too large"), "{}", problem.message);
        }
    }

    #[test]
    fn scalars_and_merge_keys_are_read_as_kubectl_reads_them() {
        let text =
            "apiVersion: v1\nkind: X\nbase: &b {mode: 0644, a: 1}\nspec: {a: 2, <<: *b, 80: yes, t: 1:30}\n";
        let spec = &read("f", text).expect("it is valid")[0].object["spec"];
        assert_eq!(*spec, json!({ "a": 1, "mode": 420, "80": true, "t": "1:30" }));
    }

    #[test]
    fn only_a_chart_may_have_text_that_helm_drops() {
        let text = "{apiVersion: v1, kind: Pod}\n}\n";
        assert_eq!(read_rendered("f", text).expect("Helm accepts it").len(), 1);
        assert_eq!(read("f", text).expect_err("it is a file").place.line, 2);
    }

    #[test]
    fn an_error_names_its_line_and_the_way_out() {
        for (text, expected) in [
            ("---\n---\na: 1\nb: c: d\n", "f:4: invalid YAML: a `:` is not allowed here"),
            ("{\"kind\": \"Pod\"}\n{\"kind\":\n", "f:2: invalid JSON or YAML: the document has ended"),
            ("\nname: chart\n", "f:2: this is not a Kubernetes object: it has no `kind`"),
            ("kind: Pod\nname: {{ .Values.name }}\n", "helm template"),
            ("a: !!int secret\n", "f:1: invalid YAML: a value does not fit its tag"),
            ("a: !secret\n", "f:1: invalid YAML: a value has an unknown tag"),
            ("kind: Kustomization\nresources: []\n", "kubectl kustomize"),
        ] {
            let error = read("f", text).expect_err(text).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
