//! Plans a resource in which a value becomes secret, or ceases to be.

use super::case::Case;
use super::consult::Values;
use super::draft::Draft;
use crate::change::{Bag, Subject, Verdict, newly_secret, with_fixed_secrecy};
use crate::opinion::Piece;
use formwork_core_model::{
    Json, Object, Operand, Path, Planned, PlannedLeaf, SecretKeeping, Stored, StoredLeaf, same,
};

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
            let computed = self.with_computed_secrets(case, &declared, &marked);
            let base = computed.as_ref().unwrap_or(&object.sent);
            sent = with_fixed_secrecy(case.schema, base, &declared, self.world.request.key).or(computed);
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

    /// The sent properties with the declared digest in place of each `marked` value that a formula still computes; `None`
    /// if there is none. Such a digest is made from the formula, so only an evaluation shows that the value is the same.
    fn with_computed_secrets(
        &self,
        case: &Case<'_, 'a>,
        declared: &Planned,
        marked: &[Path],
    ) -> Option<Stored> {
        let before = &case.object().filter(|_| !marked.is_empty())?.sent;
        let sources = self.resolve_quietly(case.index, Some(before), Values::Planned).1.into_inner();
        let mut sent = before.clone();
        for path in marked {
            let Some(Planned::Leaf(PlannedLeaf::Secret(digest))) = declared.at(path) else { continue };
            let value =
                sources.iter().find(|(of, _)| *of == digest).and_then(|(_, pieces)| evaluated(pieces));
            if value.zip(before.at(path)).is_some_and(|(value, before)| same(&value, &before.comparable())) {
                sent.replace_plain(path, |_| StoredLeaf::Digest(digest));
            }
        }
        (sent.comparable() != before.comparable()).then_some(sent)
    }
}

/// The value of a formula whose secrets are all in the source.
fn evaluated(pieces: &[Piece]) -> Option<Json> {
    let [Piece::Formula(formula), operands @ ..] = pieces else { return None };
    let operand = |piece: &Piece| match piece {
        Piece::Value(value) => Operand::Known(value.expose().clone()),
        Piece::Operand(operand) => operand.clone(),
        Piece::Lent(_) | Piece::Formula(_) => Operand::Pending,
    };
    formula.evaluate(&operands.iter().map(operand).collect::<Vec<_>>()).ok()?
}
