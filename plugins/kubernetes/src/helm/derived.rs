//! Renders a chart with the real values of the looked-up fields that it inspects, and finds what depends on them.
//!
//! The evidence is a baseline: a rendering with guesses in place of those values. Each field that differs from it becomes
//! a reference to the release's Secret. The record has the guesses, so anyone can repeat the rendering from the baseline.

use super::generated_values::calls::{Run, Scope};
use super::generated_values::copies::{Copies, Source};
use super::generated_values::find::{Field, other_differences};
use super::generated_values::pattern::{Pattern, decoded};
use super::generated_values::pem::Keys;
use super::generated_values::view::View;
use super::generated_values::{Entry, Nature};
use super::lookups;
use super::program::HelmError;
use super::release::{Renderings, is_referable};
use super::render_context::{Address, Checks, Derivation, FieldValue, Place, RenderContext};
use super::runs::{Runs, plain, unless_refused, unwritable};
use formwork_core_model::{Json, sha256_hex};
use serde_json::json;

/// The guesses that follow the placeholders, if the chart fails with those.
const GUESSES: [&str; 3] = ["1.0.0", "x://x:x@x.x:1/x?x=x,x x", "true"];
/// The starts of those errors of Helm's YAML parser that quote nothing.
const SYNTAX_ERRORS: [&str; 5] = ["line ", "did not find ", "could not find ", "found ", "mapping values "];

impl Runs<'_> {
    /// Renders the chart with the render context's real values.
    pub(super) fn with_real_values(&mut self) -> Result<(Renderings, Vec<String>), HelmError> {
        let real = &self.render_context.real;
        let seen = self.render_context.with(real);
        let (mut renderings, warnings) = self.seeing(&seen)?;
        if renderings.untraced.is_some() {
            return Ok((renderings, warnings));
        }
        let texts = self.texts();
        let guessed = |text: &str| real.iter().map(|value| guess(value, text, &texts)).collect();
        for guesses in std::iter::once(Vec::new()).chain(GUESSES.map(guessed)) {
            if let Some(baseline) = unless_refused(self.baseline(&guesses, None))?
                && let Some(places) = add_derived(&mut renderings, &plain(&baseline.objects), &seen)
            {
                let copied: Vec<String> =
                    renderings.fields.iter().flat_map(|field| field.pattern.placeholders()).collect();
                let copied = seen.sources().filter(|source| copied.contains(&source.placeholder()));
                let sources = self.render_context.revealed().map(|(source, _)| source).chain(copied);
                let derivation = Derivation { guesses, places, sources: sources.cloned().collect() };
                let derivation = Some(derivation);
                return Ok((Renderings { derivation, inputs: baseline.inputs, ..renderings }, warnings));
            }
        }
        let hint = "set the value in `values`, or list its key in the live object's annotation `formwork/lookup-shows`";
        let message =
            "a looked-up secret decides its objects, their names or its success, so it cannot be kept secret";
        Err(HelmError::from(message.to_owned()).hint(hint))
    }

    /// Repeats such a rendering without the real values. Its generated and derived fields have no valid values.
    pub(super) fn repeated(&mut self, derivation: &Derivation) -> Result<Renderings, HelmError> {
        let mut renderings = self.baseline(&derivation.guesses, self.values.placeholder.as_deref())?;
        for Place { object, path, is_json, .. } in derivation.places.iter().cloned() {
            if renderings.objects.get(object).and_then(|manifest| path.get(&manifest.object)).is_none() {
                return Err("it has changed since its last apply".to_owned().into());
            }
            renderings.fields.push(Field { object, path, pattern: Pattern::literal(""), is_json });
        }
        Ok(Renderings { derivation: Some(derivation.clone()), ..renderings })
    }

    /// Renders the chart without chance, real values or guards, and once more if there are `other_values`.
    fn baseline(
        &mut self,
        guesses: &[FieldValue],
        other_values: Option<&str>,
    ) -> Result<Renderings, HelmError> {
        let guessed = self.render_context.with(guesses);
        let render_context =
            RenderContext { is_open: false, ignores_fail: true, checks: Checks::Off, ..guessed };
        let answered = lookups::view(self.overlaid(), &render_context).map_err(unwritable)?;
        let original = answered.as_ref().map_or(self.overlaid(), View::path);
        let marked = View::new(original, Scope::All).map_err(unwritable)?;
        let chart = marked.prepare(Run::First).map_err(unwritable)?;
        let (definitions, objects) = self.with_definitions(chart)?;
        let placeholder = other_values.map(|values| self.objects(chart, values)).transpose()?;
        let inputs = sha256_hex(json!([self.digest_of_inputs(), plain(&objects)]).to_string().as_bytes());
        let placeholder = placeholder.as_deref().map(plain);
        Ok(Renderings { definitions, objects, placeholder, inputs, ..Renderings::default() })
    }

    /// Whether the address of a `lookup` may be made from a real value, which the release would then record. It is not
    /// if the chart asks for it without the values too, or if the values only choose among addresses that the chart spells.
    pub(super) fn names_real_value(&mut self, address: &Address) -> bool {
        let render_context =
            RenderContext { ignores_fail: true, checks: Checks::Off, ..self.render_context.clone() };
        let Ok(Some(view)) = lookups::view(self.overlaid(), &render_context) else { return true };
        let failure = self.with_definitions(view.path()).err();
        let blind = failure.and_then(|failure| lookups::unanswered(&failure.message));
        if blind.as_ref() == Some(address) {
            return false;
        }
        let mut texts = self.texts();
        texts.extend([self.settings.release.clone(), self.settings.namespace.clone()]);
        for found in render_context.found() {
            let Address { namespace, name, .. } = Address::from_object(&found.object);
            texts.extend([namespace, name]);
        }
        !is_spelled(address, &texts) || blind.is_some_and(|other| !is_spelled(&other, &texts))
    }
}

/// A message of Helm, which may quote a real value in any form, cut after the place of the failure. Its reason stays only if
/// that is a fixed text: one of the YAML parser, or a whole string in the chart's `texts`.
pub(super) fn without_data(message: &str, texts: &[String]) -> String {
    fn after_code(text: &str) -> Option<&str> {
        Some(text.split_once(" at <")?.1.split_once(">:")?.1)
    }
    let after = |start: &str, end: &str| {
        let rest = message.strip_prefix("`helm template` failed: ")?.strip_prefix(start)?;
        Some(rest.split_once(end)?.1)
    };
    let (reason, is_fixed) = if let Some(own) = after("execution error at (", "): ") {
        let literals = [json!(own).to_string(), format!("`{own}`")];
        (own, texts.iter().any(|text| literals.iter().any(|literal| text.contains(literal))))
    } else if let Some(reason) = after("YAML parse error on ", ": ") {
        let problem = reason.strip_prefix("error converting YAML to JSON: yaml: ").unwrap_or_default();
        (reason, SYNTAX_ERRORS.iter().any(|start| problem.starts_with(start)))
    } else if let Some(mut rest) = after("", "executing \"").and_then(after_code) {
        // Each `include` adds a place. The places within `tpl` are in its argument.
        while let Some(next) = rest.trim_start().strip_prefix("error calling include:").and_then(after_code) {
            rest = next;
        }
        (rest, false)
    } else {
        (message.split_once(": ").map_or("", |(_, reason)| reason), false)
    };
    if is_fixed || reason.is_empty() {
        return message.to_owned();
    }
    let place = message[..message.len() - reason.len()].trim_end();
    format!("{place} (the reason is left out, since it may quote a secret)")
}

/// Whether an address consists of whole words of these texts.
fn is_spelled(address: &Address, texts: &[String]) -> bool {
    let is_gap = |letter: char| !letter.is_alphanumeric();
    let is_known =
        |word: &str| word.is_empty() || texts.iter().any(|text| text.split(is_gap).any(|own| own == word));
    let Address { api_version, kind, namespace, name } = address;
    [api_version, kind, namespace, name].iter().all(|part| part.split(is_gap).all(is_known))
}

/// A guess for a real value. That for a YAML or JSON map has those of its keys which the chart mentions.
fn guess(real: &FieldValue, text: &str, texts: &[String]) -> FieldValue {
    fn skeleton(value: &Json, text: &str, texts: &[String]) -> Json {
        match value {
            Json::Object(members) => {
                let known = members.iter().filter(|(key, _)| texts.iter().any(|own| own.contains(*key)));
                known.map(|(key, member)| (key.clone(), skeleton(member, text, texts))).collect()
            }
            Json::Array(items) => items.iter().map(|item| skeleton(item, text, texts)).collect(),
            Json::Number(_) => 1.into(),
            Json::Bool(_) => (text == "true").into(),
            _ => text.into(),
        }
    }
    let contents = if real.is_encoded() { decoded(&real.value) } else { Some(real.value.clone()) };
    let parsed = contents.and_then(|contents| crate::manifests::parsed(&contents));
    let structure = parsed.filter(|value| value.is_object() || value.is_array());
    real.holding(&structure.map_or(text.to_owned(), |value| skeleton(&value, text, texts).to_string()))
}

/// Adds the fields that differ from a baseline, and describes all fields. `None` if no reference can stand for one.
fn add_derived(renderings: &mut Renderings, baseline: &[Json], seen: &RenderContext) -> Option<Vec<Place>> {
    let objects = plain(&renderings.objects);
    let fields = &mut renderings.fields;
    let differences = other_differences(&objects, baseline, fields);
    let is_alike = differences.iter().all(|(at, path)| {
        is_referable(&objects[*at], path)
            && !fields.iter().any(|field| field.object == *at && path.contains(&field.path))
    });
    if !is_alike || objects.len() != baseline.len() || fields.iter().any(|own| own.value(baseline).is_none())
    {
        return None;
    }
    for (object, path) in differences {
        let is_json = !path.get(&objects[object]).is_some_and(Json::is_string);
        let field = Field { object, path, pattern: Pattern::literal(""), is_json };
        fields.push(Field { pattern: Pattern::literal(&field.value(&objects)?), ..field });
    }
    let expected = renderings.expected.as_deref().unwrap_or(&objects);
    let place = |field: &Field| Place {
        object: field.object,
        path: field.path.clone(),
        is_json: field.is_json,
        is_derived: field.value(expected) != field.value(baseline),
        keeps_edit: seen.keeps_edit(&objects[field.object], &field.path),
    };
    Some(fields.iter().map(place).collect())
}

/// Notes in the entries what they are derived from, and adds one without a field, by which the plugin notices any change
/// of the values. `watch` has the values that the rendering has read.
pub(super) fn complete(
    entries: &mut Vec<Entry>,
    values: &[String],
    render_context: &RenderContext,
    watch: &Copies,
) {
    let Some(derivation) = &render_context.derivation else { return };
    let mut authorities = Keys::default();
    let (mut revealed, mut digests) = (Vec::<Source>::new(), Vec::new());
    for (source, value) in render_context.revealed() {
        authorities.add(&String::from_utf8_lossy(&value));
        revealed.push(source.clone());
        digests.push(sha256_hex(&value));
    }
    let issuers = |(entry, value): (&Entry, &String)| {
        let keys = entry.pattern.as_ref().map_or_default(|pattern| Keys::from_pattern(pattern, value));
        (entry.group, keys.issuers_among(&authorities))
    };
    let signed: Vec<_> = entries.iter().zip(values).map(issuers).collect();
    for ((entry, place), (_, issuers)) in entries.iter_mut().zip(&derivation.places).zip(&signed) {
        // A key belongs to its certificate.
        let is_signed = signed.iter().any(|(group, issuers)| *group == entry.group && !issuers.is_empty());
        let is_literal = entry.pattern.as_ref().is_some_and(Pattern::is_literal);
        if render_context.real.is_empty()
            || !(place.is_derived || is_signed)
            || entry.nature == Nature::Restart && !is_literal
        {
            continue;
        }
        let has_own = revealed.iter().any(|source| entry.is_place_of(source));
        let used = revealed.iter().filter(|source| !has_own || entry.is_place_of(source));
        let sources = used.chain(entry.sources()).cloned().collect();
        entry.nature = Nature::Text;
        entry.copies = Some(Copies { sources, is_derived: true, issuers: issuers.clone(), ..watch.clone() });
    }
    entries.push(Entry::watching(Copies { digests, ..watch.clone() }));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_its_place_and_only_a_fixed_reason() {
        let texts = [r#"{{ fail "dump the data" }}"#.to_owned()];
        let frame = |code: &str| format!("template: a/templates/e.yaml:2:8: executing \"e\" at <{code}>:");
        let included = format!("{} error calling include: {}", frame("include"), frame("mustFromJson"));
        let syntax = "YAML parse error on a/templates/e.yaml: error converting YAML to JSON: yaml: line 3: did not find expected key";
        for (kept, data) in [
            (included.as_str(), " error calling mustFromJson: invalid character 'i'"),
            (&frame("tpl"), &format!(" error calling tpl: {} nil pointer", frame(".canary"))),
            ("execution error at (a/templates/e.yaml:2:3):", " dump"),
            ("execution error at (a/templates/e.yaml:2:3): dump the data", ""),
            (
                "YAML parse error on a/templates/e.yaml:",
                " error converting YAML to JSON: yaml: unknown anchor 'x'",
            ),
            (syntax, ""),
        ] {
            let shown = without_data(&format!("`helm template` failed: {kept}{data}"), &texts);
            let note =
                if data.is_empty() { "" } else { " (the reason is left out, since it may quote a secret)" };
            assert_eq!(shown, format!("`helm template` failed: {kept}{note}"));
        }
    }

    #[test]
    fn an_address_is_spelled_only_by_whole_words() {
        let texts = [r#"lookup "v1" "Secret" "" (print .Release.Name "-db")"#, "shop"].map(str::to_owned);
        for (name, expected) in [("shop-db", true), ("", true), ("shop-canary", false), ("sho", false)] {
            let object = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}});
            assert_eq!(is_spelled(&Address::from_object(&object), &texts), expected, "{name}");
        }
    }
}
