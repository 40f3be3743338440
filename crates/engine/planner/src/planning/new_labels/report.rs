//! The errors, warnings and log entries for new labels.

use super::object_kind::ObjectKind;
use super::users::Evidence;
use super::{Pair, allows_move};
use crate::planning::cause::declaration_place;
use crate::planning::request_index::{ReadResult, RequestIndex};
use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Matching};
use std::collections::BTreeMap;

/// The most aliases that a hint offers.
const MAX_ALIASES: usize = 3;

impl RequestIndex<'_> {
    /// Rejects the new labels that are in doubt, and warns of the secrets that are drawn anew.
    pub(in crate::planning) fn report_new_labels(&self, found: &mut Diagnostics) {
        self.log_inferred_moves();
        // The history knows which resources are the same. A preview that lacks values cannot tell.
        if self.request.moves.is_from_history || self.request.incomplete {
            return;
        }
        let mut by_node: BTreeMap<usize, BTreeMap<usize, Evidence>> = BTreeMap::new();
        for &(Pair { node, row }, evidence) in &self.new_labels.apart {
            if self.is_new(node)
                && self.row_nodes[row].is_none()
                && !matches!(self.seen[row], ReadResult::Gone)
            {
                let has_rivals = allows_move(self.object_kind(row), evidence);
                let evidence = if has_rivals { Evidence::SeveralFit } else { evidence };
                by_node.entry(node).or_default().entry(row).or_insert(evidence);
            }
        }
        // A generator with other settings and other users fits nothing, but its old value is lost all the same.
        let mut unlike: BTreeMap<usize, Vec<(usize, Evidence)>> = BTreeMap::new();
        for Pair { node, row } in self.candidate_pairs() {
            if self.is_generator(row) && !by_node.contains_key(&node) {
                unlike.entry(node).or_default().push((row, Evidence::OtherSettings));
            }
        }
        found.extend(unlike.iter().map(|(node, rows)| self.redraw_warning(*node, rows)));
        for (node, rows) in by_node {
            let (redrawn, doubtful): (Vec<_>, Vec<_>) = rows.into_iter().partition(|(row, evidence)| {
                *evidence == Evidence::UsersDeleted && self.object_kind(*row) == ObjectKind::Secret
            });
            if doubtful.is_empty() {
                found.push(self.redraw_warning(node, &redrawn));
            } else if !self.nodes[node].resource.metadata.is_distinct() {
                let (row, evidence) = doubtful[0];
                let pair = Pair { node, row };
                self.log(pair, "a new label is in doubt", &self.in_words(pair, evidence));
                found.push(self.doubt_error(node, &doubtful));
            }
        }
    }

    /// `rows` is not empty.
    pub(super) fn doubt_error(&self, node: usize, rows: &[(usize, Evidence)]) -> Diagnostic {
        let (row, evidence) = rows[0];
        let pair = Pair { node, row };
        let reason = self.in_words(pair, evidence);
        let label = &self.nodes[node].resource.label;
        let old = self.old_label(pair);
        let message =
            format!("Cannot tell whether `{label}` is new, or is `{old}` under a new label: {reason}");
        let noun = if self.object_kind(row) == ObjectKind::Secret { "secret" } else { "object" };
        let distinct = if self.is_in_template(node) {
            "metadata: { $distinct: true }"
        } else {
            "formwork { distinct = true }"
        };
        let aliases = self.aliases(node, rows);
        self.ambiguity(
            node,
            message,
            format!("to keep the {noun}, set {aliases}. For a new {noun}, set `{distinct}`"),
        )
    }

    /// `rows` is not empty.
    fn redraw_warning(&self, node: usize, rows: &[(usize, Evidence)]) -> Diagnostic {
        let (row, evidence) = rows[0];
        let pair = Pair { node, row };
        let reason = self.in_words(pair, evidence);
        self.log(pair, "a new label gets a new secret", &reason);
        let resource = self.nodes[node].resource;
        let message = format!("`{}` gets a new secret, because {reason}", resource.label);
        Diagnostic::warning(ErrorCode::LooksRenamed, resource.path.clone(), message)
            .at(declaration_place(self, resource))
            .hint(format!("if this is a rename, keep the secret with {}", self.aliases(node, rows)))
    }

    fn in_words(&self, pair: Pair, evidence: Evidence) -> String {
        let old = self.old_label(pair);
        let of_user =
            |user: usize, fate: &str| format!("`{}` used `{old}`, and {fate}", self.request.rows[user].label);
        match evidence {
            Evidence::NoUsers => format!("no resource of this source used `{old}`"),
            Evidence::UsersFollow => format!("every resource that used `{old}` uses the new label"),
            Evidence::UsersDeleted => format!("every resource that used `{old}` is deleted"),
            Evidence::UserDeleted(user) => of_user(user, "is deleted while another user remains"),
            Evidence::UserStaysBehind(user) => of_user(user, "does not use the new label in this plan"),
            Evidence::UserChanges(user) => {
                of_user(user, "would have it under another name or in another property")
            }
            Evidence::TextChanges(user) => of_user(user, "would have it in or beside a changed text"),
            Evidence::UsedElsewhere => format!("a resource of another source uses `{old}`"),
            Evidence::LiftsSafeguard => format!("`{old}` would lose `protect` or `retain`"),
            Evidence::OtherSettings => format!("the removed generator `{old}` has other settings"),
            Evidence::SeveralFit => "several resources are alike".to_owned(),
        }
    }

    fn old_label(&self, pair: Pair) -> String {
        let row = &self.request.rows[pair.row];
        let is_near = row.stack == self.stack(self.nodes[pair.node].stack).id;
        if is_near { row.label.to_string() } else { self.full_alias(pair.row) }
    }

    fn aliases(&self, node: usize, rows: &[(usize, Evidence)]) -> String {
        let setting = |(row, _): &(usize, Evidence)| {
            if self.is_in_template(node) {
                format!("`alias: {}`", self.request.rows[*row].label)
            } else {
                format!("`alias = \"{}\"`", self.full_alias(*row))
            }
        };
        let mut choices: Vec<String> = rows.iter().take(MAX_ALIASES).map(setting).collect();
        if rows.len() > MAX_ALIASES {
            choices.push("another old label".to_owned());
        }
        choices.join(" or ")
    }

    fn is_in_template(&self, node: usize) -> bool {
        self.stack(self.nodes[node].stack).matching == Matching::Label
    }

    /// Logs each move that no alias asks for.
    fn log_inferred_moves(&self) {
        for (index, node) in self.nodes.iter().enumerate() {
            let Some(row) = node.row else { continue };
            let has_label = self.request.rows[row].label == node.resource.label;
            if has_label && !self.moved.contains(&row) || self.has_aliased_row(index) {
                continue;
            }
            let pair = Pair { node: index, row };
            let reason = match self.new_labels.moved.get(&pair) {
                Some(evidence) if self.object_kind(row) != ObjectKind::Named => {
                    self.in_words(pair, *evidence)
                }
                _ if has_label => "it has the same label".to_owned(),
                _ => "it names the same object".to_owned(),
            };
            self.log(pair, "a resource moves without an alias", &reason);
        }
    }

    fn log(&self, pair: Pair, inference: &str, evidence: &str) {
        let label = self.nodes[pair.node].resource.label.as_str();
        tracing::debug!(target: "formwork::inference", label, from = self.full_alias(pair.row), evidence, "{inference}");
    }
}
