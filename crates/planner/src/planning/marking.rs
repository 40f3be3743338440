//! Plans a resource in which a value becomes secret, or ceases to be.

use super::case::Case;
use super::consult::Values;
use super::draft::Draft;
use crate::change::{Bag, Subject, Verdict, newly_secret, with_fixed_secrecy};
use crate::opinion::Piece;
use formwork_core_model::{
    Json, Object, Operand, Planned, PlannedLeaf, SecretKeeping, Stored, StoredLeaf, digest_of,
};
use std::collections::BTreeMap;
use std::convert::Infallible;

impl<'a> Draft<'_, 'a> {
    /// The verdict without the changes of create-only values that differ only in their secrecy. Also notes the values that
    /// become secret, for the resources that refer to them.
    pub(super) fn apart_from_marking(
        &mut self,
        case: &Case<'_, 'a>,
        subject: &Subject<'_>,
        bag: &Bag<'_>,
        verdict: Verdict,
    ) -> Verdict {
        let (Verdict::Update { patch }
        | Verdict::Replace { patch, .. }
        | Verdict::Undetermined { patch, .. }) = &verdict
        else {
            return verdict;
        };
        let object = subject.object;
        let declared = case.as_sent(bag, object).as_ref().unwrap_or(bag).to_planned();
        let marked = newly_secret(&object.sent, &declared);
        // A provider that keeps the secrets itself has to be sent them.
        let is_decisive =
            case.capabilities.secrets == SecretKeeping::Ledger && patch.iter().any(|change| change.immutable);
        let mut sent = None;
        if is_decisive {
            let computed = self.with_computed_secrets(case, &declared);
            let base = computed.as_ref().unwrap_or(object);
            sent = with_fixed_secrecy(case.schema, base, &declared, self.world.request.key)
                .or(computed.map(|computed| computed.sent));
        }
        if !marked.is_empty() {
            self.consultation.marked.insert(case.index, marked);
        }
        let Some(sent) = sent else { return verdict };
        let object = Object { sent, ..object.clone() };
        match case.judge(&Subject { object: &object, ..*subject }, bag) {
            Verdict::NoOp => Verdict::Record,
            verdict => verdict,
        }
    }

    /// The object with the declared digest in place of each sent value that a secret text or formula still yields; `None` if
    /// there is none. Such a digest is made from the parts, so only the value shows that it is the same.
    fn with_computed_secrets(&self, case: &Case<'_, 'a>, declared: &Planned) -> Option<Object> {
        if declared.as_plain().is_some() {
            return None;
        }
        let object = case.object()?;
        let key = self.world.request.key;
        let sources = self.resolve_quietly(case.index, Some(&object.sent), Values::Planned).1.into_inner();
        let mut unchanged = BTreeMap::new();
        declared.for_each_leaf(&mut |path, leaf| {
            let PlannedLeaf::Secret(digest) = leaf else { return };
            let value = sources.iter().find(|(of, _)| of == digest).and_then(|(_, pieces)| evaluated(pieces));
            let whole = value.map(|value| digest_of(key, &value)).filter(|whole| whole != digest);
            let before = match (object.sent.at(path), object.echo.at(path)) {
                (Some(Stored::Plain(sent)), _) => Some(digest_of(key, &sent)),
                (Some(Stored::Leaf(_)), Some(Stored::Leaf(returned))) => returned.digest(),
                _ => None,
            };
            if whole.is_some() && whole == before {
                unchanged.insert(path.clone(), *digest);
            }
        });
        let Ok(sent) = object.sent.try_map::<_, Infallible>(&mut |path, leaf| {
            Ok(Some(Stored::Leaf(
                unchanged.get(path).map_or_else(|| leaf.clone(), |digest| StoredLeaf::Digest(*digest)),
            )))
        });
        let mut sent = sent?;
        for (path, digest) in &unchanged {
            sent.replace_plain(path, |_| StoredLeaf::Digest(*digest));
        }
        (sent.comparable() != object.sent.comparable()).then(|| Object { sent, ..object.clone() })
    }
}

/// The value of a secret, unless a part of it has to be fetched.
fn evaluated(pieces: &[Piece]) -> Option<Json> {
    let (formula, operands) = match pieces {
        [Piece::Value(value)] => return Some(value.expose().clone()),
        [Piece::Formula(formula), operands @ ..] => (formula, operands),
        _ => return None,
    };
    let operand = |piece: &Piece| match piece {
        Piece::Value(value) => Operand::Known(value.expose().clone()),
        Piece::Operand(operand) => operand.clone(),
        Piece::Lent(_) | Piece::Formula(_) => Operand::Pending,
    };
    formula.evaluate(&operands.iter().map(operand).collect::<Vec<_>>()).ok()?
}
