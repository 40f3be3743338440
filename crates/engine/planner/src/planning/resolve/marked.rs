//! Resolves references to a resource in which a value becomes secret, and recognises the values that only follow that.

use super::{RefValue, Resolver, select_part, subtree};
use crate::change::{Derivation, DerivationOperand};
use crate::opinion::overlap;
use crate::planning::request_index::Referent;
use formwork_core_model::{
    Digest, Expr, ExprLeaf, Json, Object, Part, Path, Planned, Ref, RefPath, Stored, StoredLeaf, digest_of,
    omits_secret, same, secret_digest_at,
};

impl Resolver<'_, '_> {
    /// Whether a reference names a declared value that an update leaves as it is, apart from its secrecy.
    pub(super) fn stays_through_marking(&self, node: u32, reference: &Ref) -> bool {
        let Some(marking) = self.marked.get(&node) else { return false };
        let Some((path, (object, answered))) = reference.path.property().zip(self.index.object_of(node))
        else {
            return false;
        };
        // A checksum stays if the content that it is computed from does.
        let content = marking.checksums.iter().find(|(checksum, _)| *checksum == path);
        let path = content.map_or(path, |(_, content)| content.clone());
        let [sent, answered] = [&object.sent, answered].map(|value| subtree(value, path.segments()));
        marking.unchanged.iter().any(|(name, _)| Path::of([name]).contains(&path))
            && sent
                .zip(answered)
                .is_some_and(|(sent, answered)| same(&sent.comparable(), &answered.comparable()))
    }

    /// The plaintext of a referenced secret, if this plan makes it public.
    pub(super) fn unmarked_value(&self, referent: Referent, reference: &Ref, digest: Digest) -> Option<Json> {
        let Referent::Node(node) = referent else { return None };
        let RefPath::Property(path) = &reference.path else { return None };
        let unchanged = self.marked.get(&node)?.unchanged.iter().cloned().collect();
        let value = Planned::object(unchanged).at(path)?.into_plain()?;
        (digest_of(self.index.request.key, &value) == digest).then_some(value)
    }

    /// The digest that a referenced value will compare as, if this plan makes it secret, or a part of it.
    pub(super) fn marked_digest(
        &self,
        referent: Referent,
        reference: &Ref,
        answered: &Stored,
    ) -> Option<Digest> {
        let Referent::Node(node) = referent else { return None };
        let marked = &self.marked.get(&node)?.paths;
        let path =
            reference.path.property().filter(|path| marked.iter().any(|secret| overlap(secret, path)))?;
        let key = self.index.request.key;
        let mut concealed = answered.clone();
        for secret in marked {
            if matches!(answered.at(secret), Some(Stored::Plain(value)) if !value.is_null()) {
                concealed.replace_plain(secret, |value| StoredLeaf::Digest(digest_of(key, &value)));
            }
        }
        secret_digest_at(&concealed, &path, key)
    }

    /// Whether a reference, text or formula yields the value that was sent at its path, whatever the secrecy of either.
    pub(crate) fn yields_sent(&self, leaf: &ExprLeaf, path: &Path, object: &Object) -> bool {
        let of_parts = |parts: &[Part]| parts.iter().map(|part| self.ingredient(part)).collect();
        let (recipe, ingredients): (Derivation<'_>, Option<Vec<DerivationOperand>>) = match leaf {
            ExprLeaf::Ref(reference) => (Derivation::Reference, of_parts(&[Part::Ref(reference.clone())])),
            ExprLeaf::Template(parts) => (Derivation::Text, of_parts(parts)),
            ExprLeaf::Formula(formula, parts) => (Derivation::Formula(formula), of_parts(parts)),
            ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious | ExprLeaf::Once(_) => return false,
        };
        let returned = if let Some(Stored::Leaf(leaf)) = object.echo.at(path) { leaf.digest() } else { None };
        ingredients.zip(object.sent.at(path)).is_some_and(|(ingredients, sent)| {
            recipe.yields(&ingredients, &sent, returned, self.index.request.key)
        })
    }

    /// Resolves one part of a text or formula to an operand; `None` if it is not known yet.
    fn ingredient(&self, part: &Part) -> Option<DerivationOperand> {
        let key = self.index.request.key;
        let reference = match part {
            Part::Text(text) => return Some(DerivationOperand::public(Json::from(&**text), None)),
            Part::Secret(secret) => {
                let value = secret.expose();
                return Some(DerivationOperand::secret(
                    digest_of(key, value),
                    Some(Stored::Plain(value.clone())),
                ));
            }
            Part::Ref(reference) => reference,
        };
        match self.known(reference).or_else(|| self.null_output(reference)) {
            RefValue::Value(value) => {
                let digest = match self.known(&Ref { json: None, ..reference.clone() }) {
                    RefValue::Value(whole) => Some(self.part(digest_of(key, &whole), reference)),
                    RefValue::Secret(_) | RefValue::Unknown => None,
                };
                Some(DerivationOperand::public(value, digest))
            }
            RefValue::Secret(digest) => {
                Some(DerivationOperand::secret(digest, self.secret_value(reference, digest)))
            }
            RefValue::Unknown => self.is_missing(reference).then_some(DerivationOperand::MISSING),
        }
    }

    /// The known parts of a referenced secret: all of it if the source states it, or the public members of a collection.
    fn secret_value(&self, reference: &Ref, digest: Digest) -> Option<Stored> {
        let key = self.index.request.key;
        let path = reference.path.property()?;
        let there = match self.index.find(self.stack, &reference.to) {
            Referent::Node(node) => {
                if let Some(Expr::Leaf(ExprLeaf::Secret(stated))) =
                    self.index.node(node).resource.properties.at(&path)
                    && self.part(digest_of(key, stated.expose()), reference) == digest
                {
                    return select_part(stated.expose().clone(), reference.json.as_ref()).map(Stored::Plain);
                }
                self.index.object_of(node)
            }
            Referent::Row(row) => self.index.row_object(row),
            Referent::Nothing | Referent::Several => None,
        };
        let (_, answered) = there?;
        if omits_secret(answered, &path) || secret_digest_at(answered, &path, key) != Some(digest) {
            return None;
        }
        answered.at(&path)
    }
}
