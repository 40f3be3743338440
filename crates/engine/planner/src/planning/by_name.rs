//! Gives a declaration the row of the object that it names, even if the labels pair them otherwise.
//!
//! When a list shifts or two resources swap, each label gets the name that another had. Pairing by label would then
//! replace every object, and delete some that are still declared.
//!
//! An object's name is the values of the properties that identify it at its provider.

use super::request_index::RequestIndex;
use crate::ObjectName;
use formwork_core_model::{DeletionPolicy, Path, TypeName};
use formwork_rules::Law;
use rustc_hash::{FxHashMap, FxHashSet};

/// The most rounds. A further one is needed where a name refers to a resource that has just got another row.
const MAX_ROUNDS: usize = 8;

/// The most sets of naming properties that are tried for one type.
const MAX_PATH_SETS: usize = 16;

/// Rows by the values of some properties.
type RowsByName = FxHashMap<String, Vec<usize>>;

/// The rows that a declaration may take: by type, and then by the properties that name their objects.
type Offers = FxHashMap<TypeName, Vec<(Vec<Path>, RowsByName)>>;

impl RequestIndex<'_> {
    /// Pairs the declarations that have no object, or name another one than their row's, with the rows that have theirs.
    pub(super) fn match_names(&mut self) {
        if !Law::OneOwner.is_enforced() {
            return;
        }
        for _ in 0..MAX_ROUNDS {
            let seeking: Vec<usize> = (0..self.nodes.len()).filter(|node| self.seeks_object(*node)).collect();
            if seeking.is_empty() {
                return;
            }
            // The rows whose labels now name other objects.
            let rows = seeking.iter().filter_map(|node| self.nodes[*node].row);
            let mut yielding: FxHashSet<usize> =
                rows.filter(|row| self.request.rows[*row].is_live()).collect();
            let offers = self.offers(&seeking, &yielding);
            let mut has_changed = false;
            for node in seeking {
                let Some(row) = self.named_row(node, &offers, &yielding) else { continue };
                yielding.remove(&row);
                // The declaration that had this row by its label loses it.
                if let Some(holder) = self.row_nodes[row] {
                    self.nodes[holder as usize].row = None;
                }
                has_changed |= self.claim(node, Some(row));
            }
            if !has_changed {
                return;
            }
        }
    }

    /// Whether a declaration has no object, or names another one than its row has. It can leave that row only if the
    /// plan then removes it.
    fn seeks_object(&self, index: usize) -> bool {
        let node = &self.nodes[index];
        let resource = node.resource;
        if resource.import.is_some() || resource.handling.follows.is_some() || node.abilities.data_source {
            return false;
        }
        let row = node.row.map(|row| &self.request.rows[row]).filter(|row| row.is_live());
        let Some(row) = row else { return true };
        // Finding an object's name is costly, and the literals that it was sent cannot name another one.
        let sent = row.current.as_ref().and_then(|object| object.sent.as_plain());
        if sent.is_some() && sent == resource.properties.as_plain() {
            return false;
        }
        let is_aliased = resource.alias.is_some()
            && (row.label != resource.label || row.stack != self.stack(node.stack).id);
        let stays = is_aliased || self.has_aliased_row(index) || self.staying.contains(&index);
        let may_leave = self.removes(node.stack) && !stays && row.type_name == resource.type_name;
        may_leave && node.row.is_some_and(|row| self.names_another_object(index, row))
    }

    /// Whether a declaration is known to have another name than a row's object.
    pub(super) fn names_another_object(&self, node: usize, row: usize) -> bool {
        self.name_of(row).is_some_and(|name| {
            self.declared_name(node, &name.paths).is_some_and(|declared| declared != name.values)
        })
    }

    /// Indexes by name the rows that the `seeking` declarations may take. `yielding` are their own current rows.
    fn offers(&self, seeking: &[usize], yielding: &FxHashSet<usize>) -> Offers {
        let types: FxHashSet<&TypeName> =
            seeking.iter().map(|node| &self.nodes[*node].resource.type_name).collect();
        let mut offers = Offers::default();
        for (at, row) in self.request.rows.iter().enumerate() {
            let is_offered =
                types.contains(&row.type_name) && (yielding.contains(&at) || self.is_claimable(at));
            if !is_offered {
                continue;
            }
            let Some(name) = self.name_of(at) else { continue };
            let sets = offers.entry(row.type_name.clone()).or_default();
            if sets.len() < MAX_PATH_SETS && sets.iter().all(|(paths, _)| *paths != name.paths) {
                sets.push((name.paths.clone(), RowsByName::default()));
            }
            if let Some((_, rows)) = sets.iter_mut().find(|(paths, _)| *paths == name.paths) {
                rows.entry(name.values).or_default().push(at);
            }
        }
        offers
    }

    /// The row whose object a declaration names.
    fn named_row(&self, node: usize, offers: &Offers, yielding: &FxHashSet<usize>) -> Option<usize> {
        let declaration = &self.nodes[node];
        let is_available = |row: &usize| {
            (self.row_nodes[*row].is_none() || yielding.contains(row))
                && declaration.row != Some(*row)
                && !(declaration.abilities.plans && self.would_lift_safeguard(node, *row))
        };
        offers.get(&declaration.resource.type_name)?.iter().find_map(|(paths, rows)| {
            let rows = rows.get(&self.declared_name(node, paths)?)?;
            self.only_fitting(node, rows.iter().copied().filter(is_available))
        })
    }

    /// Whether a declaration would take a protected or retained object on a guess, and so lift its safeguard. A
    /// provider's id may leave out a parent or a region.
    pub(super) fn would_lift_safeguard(&self, node: usize, row: usize) -> bool {
        let node = &self.nodes[node];
        let object = self.request.rows[row].current.as_ref();
        node.resource.deletion_policy == DeletionPolicy::Delete
            && object.is_some_and(|object| object.deletion_policy != DeletionPolicy::Delete)
    }

    /// The name of a row's object. A row with an open call has none, since that call may change its object.
    pub(super) fn name_of(&self, row: usize) -> Option<ObjectName> {
        let row = &self.request.rows[row];
        if row.intent.is_some() {
            return None;
        }
        let object = row.current.as_ref()?;
        ObjectName::from_object(self.rules_of(&object.type_name)?, object)
    }

    /// The values that a declaration has at the naming paths, as one text; `None` if one is not known.
    fn declared_name(&self, node: usize, paths: &[Path]) -> Option<String> {
        ObjectName::values_at(paths, |path| self.known_value(node, path))
    }
}
