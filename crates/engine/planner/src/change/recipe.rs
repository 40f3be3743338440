//! Recognises a reference, text or formula that still yields its sent value, although an operand has become secret or has
//! ceased to be.
//!
//! The digest of such a value is made from its parts, so it changes with their secrecy. A value that was sent in the clear
//! is searched for the plaintexts of the secret operands. For one that was sent as a secret, the digest is made again with
//! other secrecy. Digests confirm every guess, so a changed value is never taken for the same.

use crate::moves::in_clear;
use base64::Engine as _;
use formwork_core_model::{
    Digest, Formula, Function, InstanceKey, Json, Operand, Stored, StoredLeaf, Term, TextPiece, as_text,
    digest_of, digest_of_text, same,
};

/// The most parts of a sent value that are examined.
const MAX_GUESSES: usize = 16_384;
/// The most sets of operands that are tried with the other secrecy.
const MAX_VARIATIONS: usize = 512;

/// The way in which a value is made from its operands.
#[derive(Clone, Copy)]
pub enum Derivation<'a> {
    /// It is its only operand.
    Reference,
    /// The operands are joined.
    Text,
    /// It is computed.
    Formula(&'a Formula),
}

/// An operand of a [`Derivation`].
#[derive(Clone)]
pub struct DerivationOperand {
    /// Its value, with a digest for each secret whose plaintext is not at hand; `None` if it is missing.
    pub value: Option<Stored>,
    /// The digest that it compares as while it is secret, if that is not the digest of its value.
    pub digest: Option<Digest>,
    /// Whether it is secret now.
    pub is_secret: bool,
}

impl DerivationOperand {
    /// A part of a resource that has no such value.
    pub const MISSING: Self = Self { value: None, digest: None, is_secret: false };

    /// A value that is not secret now.
    pub fn public(value: Json, digest: Option<Digest>) -> Self {
        Self { value: Some(Stored::Plain(value)), digest, is_secret: false }
    }

    /// A secret, with as much of its value as is known.
    pub fn secret(digest: Digest, value: Option<Stored>) -> Self {
        let value = value.unwrap_or(Stored::Leaf(StoredLeaf::Digest(digest)));
        Self { value: Some(value), digest: Some(digest), is_secret: true }
    }

    /// The operand for evaluation: pending if any part of it is known only as a digest.
    fn operand(&self) -> Operand {
        match &self.value {
            None => Operand::Missing,
            Some(Stored::Plain(value)) => Operand::Known(value.clone()),
            Some(_) => Operand::Pending,
        }
    }
}

impl Derivation<'_> {
    /// Whether it yields the value that was `sent`. `returned` is the digest of that value in the provider's response.
    pub fn yields(
        self,
        ingredients: &[DerivationOperand],
        sent: &Stored,
        returned: Option<Digest>,
        key: &InstanceKey,
    ) -> bool {
        let term = match self {
            Self::Reference => Term::Operand(0),
            Self::Text => Term::Call(Function::Text, (0..ingredients.len()).map(Term::Operand).collect()),
            Self::Formula(formula) => formula.term().clone(),
        };
        let operands = ingredients.iter().map(DerivationOperand::operand).collect();
        let mut search = PlaintextSearch { ingredients, operands, key, guesses: MAX_GUESSES, found: 0 };
        // It was sent as a secret, so compare digests.
        if let Stored::Leaf(leaf) = sent
            && let Some(digest) = leaf.digest()
        {
            let whole = search.value(&term).map(|value| digest_of(key, &value));
            return whole.is_some_and(|whole| whole == digest || Some(whole) == returned)
                || self.had_other_secrets(ingredients, digest, key);
        }
        // It was sent in the clear: recover the secret operands from it, and evaluate the term with them.
        let Some(sent) = in_clear(sent.clone()) else { return false };
        search.find(&term, &sent);
        search.value(&term).is_some_and(|value| same(&value, &sent))
    }

    /// Whether the derivation gives `digest` if a different set of its operands or literals is secret.
    fn had_other_secrets(self, ingredients: &[DerivationOperand], digest: Digest, key: &InstanceKey) -> bool {
        let had = |recipe: Derivation<'_>, mut ingredients: Vec<DerivationOperand>| {
            for DerivationOperand { value, digest, .. } in &mut ingredients {
                *digest = digest.or_else(|| Some(digest_of(key, value.as_ref()?.as_plain()?)));
            }
            variations(&ingredients)
                .iter()
                .any(|varied| recipe.digest(&ingredients, varied, key) == Some(digest))
        };
        let Self::Formula(formula) = self else { return had(self, ingredients.to_vec()) };
        // A secret variable conceals a literal collection as a whole, and `.opaque` only a member.
        [false, true].into_iter().any(|opens| {
            let mut all = ingredients.to_vec();
            let term = without_literals(formula.term(), opens, &mut all);
            Formula::new(term).is_some_and(|formula| had(Derivation::Formula(&formula), all))
        })
    }

    /// The derivation's digest if the operands with the `varied` digests swap between secret and public.
    fn digest(
        self,
        ingredients: &[DerivationOperand],
        varied: &[Digest],
        key: &InstanceKey,
    ) -> Option<Digest> {
        let mut operands = Vec::new();
        let mut secrets = Vec::new();
        let mut pieces = Vec::new();
        for ingredient in ingredients {
            match ingredient.digest {
                Some(digest) if ingredient.is_secret != varied.contains(&digest) => {
                    operands.push(Operand::Pending);
                    secrets.push(digest);
                    pieces.push(Some(TextPiece::Secret(digest)));
                }
                _ => {
                    let operand = ingredient.operand();
                    if operand == Operand::Pending {
                        return None;
                    }
                    let plain = ingredient.value.as_ref().and_then(Stored::as_plain);
                    pieces.push(plain.map(|value| TextPiece::Text(as_text(value))));
                    operands.push(operand);
                }
            }
        }
        match self {
            Self::Reference => secrets.first().copied(),
            Self::Text => Some(digest_of_text(key, pieces.into_iter().collect::<Option<Vec<_>>>()?)),
            Self::Formula(formula) => formula.digest(key, &operands, &secrets).ok(),
        }
    }
}

/// A term whose literals are operands, which are added to `ingredients`. With `opens`, so is each member of a collection.
fn without_literals(term: &Term, opens: bool, ingredients: &mut Vec<DerivationOperand>) -> Term {
    let literal = |value: &Json| Term::Literal(value.clone());
    let (function, arguments) = match term {
        Term::Operand(_) => return term.clone(),
        Term::Call(function, arguments) => (*function, arguments.clone()),
        Term::Literal(Json::Array(items)) if opens => (Function::Array, items.iter().map(literal).collect()),
        Term::Literal(Json::Object(members)) if opens => {
            let pairs = members
                .iter()
                .flat_map(|(name, member)| [Term::Literal(name.as_str().into()), literal(member)]);
            (Function::Object, pairs.collect())
        }
        Term::Literal(value) => {
            ingredients.push(DerivationOperand::public(value.clone(), None));
            return Term::Operand(ingredients.len() - 1);
        }
    };
    let arguments = arguments.into_iter().enumerate().map(|(at, argument)| {
        let is_key = function == Function::Object && at % 2 == 0;
        if is_key { argument } else { without_literals(&argument, opens, ingredients) }
    });
    Term::Call(function, arguments.collect())
}

/// The sets of operands, by their digests, that may have had the other secrecy. The smallest come first.
fn variations(ingredients: &[DerivationOperand]) -> Vec<Vec<Digest>> {
    let mut digests = Vec::new();
    for ingredient in ingredients {
        if let (Some(Stored::Plain(_)), Some(digest)) = (&ingredient.value, ingredient.digest)
            && !digests.contains(&digest)
        {
            digests.push(digest);
        }
    }
    // Each set is extended only by the digests after its last one.
    let mut sets: Vec<(Vec<Digest>, usize)> = vec![(Vec::new(), 0)];
    let mut next = 0;
    while let Some((set, first)) = sets.get(next).cloned()
        && sets.len() < MAX_VARIATIONS
    {
        for (at, digest) in digests.iter().enumerate().skip(first) {
            sets.push(([set.as_slice(), &[*digest]].concat(), at + 1));
        }
        next += 1;
    }
    sets.into_iter().take(MAX_VARIATIONS).map(|(set, _)| set).collect()
}

/// The search of a result for the plaintexts of its secret operands.
struct PlaintextSearch<'a> {
    ingredients: &'a [DerivationOperand],
    /// The operands, with the plaintexts that were found.
    operands: Vec<Operand>,
    key: &'a InstanceKey,
    /// The number of parts that may still be examined.
    guesses: usize,
    /// The number of plaintexts that were found.
    found: usize,
}

impl PlaintextSearch<'_> {
    /// Evaluates a term with the plaintexts that were found so far; `None` if it needs another, or fails.
    fn value(&self, term: &Term) -> Option<Json> {
        Formula::new(term.clone())?.evaluate(&self.operands).ok()?
    }

    /// Searches a value that a term may have yielded.
    fn find(&mut self, term: &Term, value: &Json) {
        match term {
            Term::Literal(_) => {}
            _ if self.guesses == 0 => {}
            Term::Operand(at) => {
                self.guesses -= 1;
                let wanted = self.ingredients.get(*at).and_then(|ingredient| ingredient.value.as_ref());
                if self.operands.get(*at) == Some(&Operand::Pending)
                    && wanted.is_some_and(|wanted| is_plaintext(value, wanted, self.key))
                {
                    self.learn(*at, value);
                }
            }
            Term::Call(function, arguments) => {
                self.guesses -= 1;
                self.find_in_call(*function, arguments, value);
            }
        }
    }

    /// Gives its plaintext to an operand, and to every other one that is the same secret.
    fn learn(&mut self, at: usize, value: &Json) {
        for (ingredient, operand) in self.ingredients.iter().zip(&mut self.operands) {
            if ingredient.value == self.ingredients[at].value {
                *operand = Operand::Known(value.clone());
            }
        }
        self.found += 1;
    }

    /// Inverts a function where possible, and searches the recovered argument values.
    fn find_in_call(&mut self, function: Function, arguments: &[Term], value: &Json) {
        let text = value.as_str().unwrap_or_default();
        match (function, arguments) {
            (Function::Text, parts) => self.find_in_text(parts, text),
            (Function::Array, items) => {
                for (item, value) in items.iter().zip(value.as_array().into_iter().flatten()) {
                    self.find(item, value);
                }
            }
            (Function::Object, members) => {
                for member in members.chunks(2) {
                    if let [Term::Literal(Json::String(name)), member] = member
                        && let Some(value) = value.get(name)
                    {
                        self.find(member, value);
                    }
                }
            }
            (Function::Json | Function::HtmlSafeJson, [document]) => self.find_in_json(document, text),
            (Function::Yaml, [document]) => {
                let scalars: Vec<Json> = text.lines().filter_map(yaml_scalar).collect();
                self.find_in_scalars(document, &scalars);
            }
            (Function::Base64, [encoded]) => {
                let bytes = base64::engine::general_purpose::STANDARD.decode(text).unwrap_or_default();
                self.find(encoded, &String::from_utf8_lossy(&bytes).into());
            }
            (Function::Join, [list, Term::Literal(Json::String(separator))]) => {
                self.find(list, &text.split(separator.as_str()).collect());
            }
            (Function::Split | Function::SplitAll, [whole, Term::Literal(Json::String(separator))]) => {
                let parts: Vec<String> = value.as_array().into_iter().flatten().map(as_text).collect();
                self.find(whole, &parts.join(separator).into());
            }
            (
                Function::ReplaceAll,
                [whole, Term::Literal(Json::String(old)), Term::Literal(Json::String(new))],
            ) => {
                self.find(whole, value);
                self.find(whole, &text.replace(new.as_str(), old).into());
            }
            (Function::ToUpperCase | Function::ToLowerCase, [whole]) => {
                self.find(whole, &text.to_lowercase().into());
                self.find(whole, &text.to_uppercase().into());
            }
            (Function::OrElse, choices) => {
                for choice in choices {
                    self.find(choice, value);
                }
            }
            _ => {}
        }
    }

    /// Searches the value that `text` has as JSON, if it parses.
    fn find_in_json(&mut self, term: &Term, text: &str) {
        if let Ok(value) = serde_json::from_str(text) {
            self.find(term, &value);
        }
    }

    /// Tries each scalar of a document in each of its places.
    fn find_in_scalars(&mut self, document: &Term, scalars: &[Json]) {
        if let Term::Call(Function::Array | Function::Object, members) = document {
            for member in members {
                self.find_in_scalars(member, scalars);
            }
        } else if self.value(document).is_none() {
            for scalar in scalars {
                self.find(document, scalar);
            }
        }
    }

    /// Matches the parts of a concatenation against a text from left to right, and searches for each unknown
    /// part.
    fn find_in_text(&mut self, parts: &[Term], mut rest: &str) {
        for (at, part) in parts.iter().enumerate() {
            if self.value(part).is_none() {
                self.find_at_start(part, parts.get(at + 1), rest);
            }
            let after = self.value(part).and_then(|value| rest.strip_prefix(as_text(&value).as_str()));
            let Some(after) = after else { return };
            rest = after;
        }
    }

    /// Tries each beginning of a text that the `next` part could follow.
    fn find_at_start(&mut self, part: &Term, next: Option<&Term>, text: &str) {
        let follower = next.and_then(|next| self.value(next)).map_or_default(|value| as_text(&value));
        let first = if next.is_some() { 0 } else { text.len() };
        for end in first..=text.len() {
            if !text.get(end..).is_some_and(|after| after.starts_with(follower.as_str())) {
                continue;
            }
            let found = self.found;
            self.find(part, &text[..end].into());
            // A number or a document is embedded as its JSON.
            self.find_in_json(part, &text[..end]);
            if self.guesses == 0 || self.found > found && self.value(part).is_some() {
                return;
            }
        }
    }
}

/// The scalar at the end of a line of a formula's YAML, which writes it as JSON.
fn yaml_scalar(line: &str) -> Option<Json> {
    let starts = line.match_indices(' ').map(|(at, _)| at + 1);
    std::iter::once(0).chain(starts).find_map(|start| serde_json::from_str(&line[start..]).ok())
}

/// Whether a value is the one that is stored with digests for its secrets.
fn is_plaintext(value: &Json, stored: &Stored, key: &InstanceKey) -> bool {
    match (stored, value) {
        (Stored::Plain(plain) | Stored::Leaf(StoredLeaf::Resolved { sent: plain, .. }), _) => {
            same(plain, value)
        }
        (Stored::Leaf(leaf), _) => leaf.digest() == Some(digest_of(key, value)),
        (Stored::Array(stored), Json::Array(items)) => {
            stored.len() == items.len()
                && items.iter().zip(stored).all(|(item, stored)| is_plaintext(item, stored, key))
        }
        (Stored::Object(stored), Json::Object(members)) => {
            stored.len() == members.len()
                && members.iter().all(|(name, member)| {
                    stored.get(name.as_str()).is_some_and(|stored| is_plaintext(member, stored, key))
                })
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn key() -> InstanceKey {
        InstanceKey::from_bytes([7; 32])
    }

    fn secret(value: &Json) -> DerivationOperand {
        DerivationOperand::secret(digest_of(&key(), value), None)
    }

    fn public(value: &Json) -> DerivationOperand {
        DerivationOperand::public(value.clone(), None)
    }

    fn call<const N: usize>(function: Function, arguments: [Term; N]) -> Term {
        Term::Call(function, arguments.into())
    }

    fn literal(text: &str) -> Term {
        Term::Literal(text.into())
    }

    #[test]
    fn a_text_is_recognised_by_the_digests_of_its_secret_parts() {
        let text = |text: &str| DerivationOperand::public(text.into(), None);
        let parts = [text("v-"), secret(&json!("é-b")), text("-"), secret(&json!(12)), secret(&json!("c"))];
        let yields = |sent: &str| Derivation::Text.yields(&parts, &Stored::Plain(sent.into()), None, &key());
        assert!(yields("v-é-b-12c"));
        for other in ["v-é-x-12c", "v-é-b-12", "v-é-b-12cc", ""] {
            assert!(!yields(other), "{other}");
        }
    }

    #[test]
    fn a_formula_is_recognised_whichever_of_its_operands_are_secret_and_only_with_the_same_values() {
        let url = call(Function::Text, [literal("db://"), Term::Operand(0), literal(":"), Term::Operand(1)]);
        let ports = call(Function::Array, [Term::Operand(1)]);
        let document = call(Function::Object, [literal("url"), url.clone(), literal("the ports"), ports]);
        let json = call(Function::Json, [document.clone()]);
        let values = [json!("a: \"b\"\nc"), json!(5432)];
        for term in [
            call(Function::Text, [literal("config="), call(Function::Base64, [json.clone()]), literal(";")]),
            call(Function::Yaml, [document.clone()]),
            call(Function::ToUpperCase, [url.clone()]),
            call(Function::Split, [url, literal(":")]),
            document,
            json,
        ] {
            let formula = Formula::new(term).unwrap();
            let recipe = Derivation::Formula(&formula);
            let clear = formula.evaluate(&values.clone().map(Operand::Known)).unwrap().unwrap();
            let clear = Stored::Plain(clear);
            let marked = values.each_ref().map(secret);
            assert!(recipe.yields(&marked, &clear, None, &key()), "{clear:?}");
            assert!(!recipe.yields(&[secret(&json!("other")), public(&values[1])], &clear, None, &key()));

            let operands = [Operand::Pending, Operand::Known(values[1].clone())];
            let digest = formula.digest(&key(), &operands, &[digest_of(&key(), &values[0])]).unwrap();
            let concealed = Stored::Leaf(StoredLeaf::Digest(digest));
            assert!(recipe.yields(&values.each_ref().map(public), &concealed, None, &key()), "{clear:?}");
            assert!(!recipe.yields(&[public(&values[0]), public(&json!(1))], &concealed, None, &key()));
        }
    }

    #[test]
    fn a_formula_is_recognised_when_a_secret_of_its_source_has_become_a_literal() {
        let login = call(Function::Object, [literal("password"), Term::Operand(1)]);
        let marked = Formula::new(call(Function::Array, [Term::Operand(0), login])).unwrap();
        let operands = [Operand::Known(json!("host")), Operand::Pending];
        let digest = marked.digest(&key(), &operands, &[digest_of(&key(), &json!("one"))]).unwrap();
        let sent = Stored::Leaf(StoredLeaf::Digest(digest));
        for (password, is_same) in [("one", true), ("two", false)] {
            let login = Term::Literal(json!({ "password": password }));
            let formula = Formula::new(call(Function::Array, [Term::Operand(0), login])).unwrap();
            assert_eq!(
                Derivation::Formula(&formula).yields(&[public(&json!("host"))], &sent, None, &key()),
                is_same
            );
        }
    }
}
