//! Absorbs drift, that is, writes changes made outside Formwork into the source. It finds the changes whose edits pass
//! verification by trying all at once, and bisecting if that fails.

use crate::edit::edited;
use crate::{Change, Drifted, Edit, Obstacle};
use formwork_core_model::{SourceFile, SourceRange};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

/// How often edited source is evaluated at most.
const MAX_TRIALS: usize = 256;

/// The most candidates for the same bytes that are verified, to name the other user of that code.
const MAX_RIVALS: usize = 8;

/// Source in some language.
pub trait Source {
    /// Its files, by their numbers.
    fn files(&self) -> &[SourceFile];

    /// Its files with secrets masked, at unchanged byte offsets.
    fn concealed(&self, drifted: &[Drifted]) -> Vec<SourceFile>;

    /// The location of the property or resource that a change concerns.
    fn place(&self, change: Change<'_>) -> Option<SourceRange>;

    /// The edits that should make a change.
    ///
    /// # Errors
    /// An obstacle that is known without evaluating the edit.
    fn edits(&self, change: Change<'_>) -> Result<Vec<Edit>, Obstacle>;

    /// The edits that should make a change if [`Self::edits`] cannot: they amend a value that its resource shares, or
    /// change the literal that a computed value seems to come from.
    ///
    /// # Errors
    /// The language or the code allows none.
    fn overriding_edits(&self, _: Change<'_>) -> Result<Vec<Edit>, Obstacle> {
        Err(Obstacle::Computed)
    }

    /// Checks that with these files in place of the originals, these changes are made and nothing else is.
    ///
    /// # Errors
    /// The way in which the edited source differs from the expected one.
    fn verify(&self, edited: &[SourceFile], changes: &[Change<'_>]) -> Result<(), Obstacle>;

    /// The property as source text, for a person to paste; `None` if it is removed.
    fn fragment(&self, change: Change<'_>) -> Option<String>;
}

/// The result of [`absorb`]. It has no `Debug`: source may hold secrets.
pub struct Absorbed<'d> {
    /// The files that change.
    pub files: Vec<EditedFile>,
    /// The outcome of each change, in the order in which they were given.
    pub outcomes: Vec<ChangeOutcome<'d>>,
}

/// A file with its edits.
pub struct EditedFile {
    /// Its name in source locations.
    pub name: Arc<str>,
    /// Its text before.
    pub before: String,
    /// Its text after.
    pub after: String,
    /// Both with secrets blanked, of which the lines that differ may be shown.
    pub shown: [String; 2],
}

/// Whether a change was absorbed, and if not, why.
#[derive(Clone, Debug)]
pub struct ChangeOutcome<'d> {
    /// The change.
    pub change: Change<'d>,
    /// Where it is declared, before any edit.
    pub place: Option<SourceRange>,
    /// Why it is not absorbed; `None`: it is.
    pub refusal: Option<Refusal>,
}

/// A change that is left to a person.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// Why.
    pub obstacle: Obstacle,
    /// The text to write by hand; `None` for a removal, and for secrets.
    pub fragment: Option<String>,
}

/// The caller's check of edited files, for effects that the source cannot see, such as those on other stacks.
pub type Guard<'a> = &'a dyn Fn(&[SourceFile]) -> Result<(), Obstacle>;

/// Edits a source to match the drift, as far as the edits pass verification and `guard` allows them.
pub fn absorb<'d>(source: &impl Source, drifted: &'d [Drifted], guard: Guard<'_>) -> Absorbed<'d> {
    let changes: Vec<Change<'d>> = drifted.iter().flat_map(Drifted::changes).collect();
    absorb_changes(source, drifted, &changes, guard)
}

/// Like [`absorb`], for some of the changes of the `drifted` resources.
pub fn absorb_changes<'d>(
    source: &impl Source,
    drifted: &[Drifted],
    changes: &[Change<'d>],
    guard: Guard<'_>,
) -> Absorbed<'d> {
    let (candidates, obstacles) = candidates(source, changes);
    let mut search = Search { source, guard, changes, accepted: Vec::new(), obstacles, trials: 0 };
    let open = search.uncontested(&candidates);
    search.run(open);
    let overrides = search.overrides(&candidates);
    search.try_overrides(&overrides);
    let outcome = |(index, &change): (usize, &Change<'d>)| {
        let refusal = search.obstacles.get(&index).map(|obstacle| {
            let fragment = match obstacle {
                Obstacle::Secret | Obstacle::Mixed | Obstacle::PartlyManaged | Obstacle::OfCheckout => None,
                _ => source.fragment(change),
            };
            Refusal { obstacle: obstacle.clone(), fragment }
        });
        ChangeOutcome { change, place: source.place(change), refusal }
    };
    let outcomes = changes.iter().enumerate().map(outcome).collect();
    // Masking keeps byte offsets, so the same edits apply to the masked text that is displayed.
    let concealed = source.concealed(drifted);
    let file = |(number, edits): (usize, Vec<&Edit>)| {
        let file = &source.files()[number];
        let concealed = &concealed[number].text;
        Some(EditedFile {
            name: file.name.clone(),
            before: file.text.to_string(),
            after: edited(&file.text, &edits)?,
            shown: [concealed.to_string(), edited(concealed, &edits)?],
        })
    };
    Absorbed { files: by_file(&search.accepted).into_iter().filter_map(file).collect(), outcomes }
}

/// A set of edits, with the indices of the changes that need exactly those edits. Shared code can thus be edited if
/// all its users drifted in the same way.
struct Candidate {
    edits: Vec<Edit>,
    changes: Vec<usize>,
}

/// Groups the changes by their edits. Also returns the obstacles of the changes that have no edits, by index.
fn candidates(source: &impl Source, changes: &[Change<'_>]) -> (Vec<Candidate>, BTreeMap<usize, Obstacle>) {
    let mut alike: HashMap<Vec<Edit>, Vec<usize>> = HashMap::new();
    let mut obstacles = BTreeMap::new();
    for (index, change) in changes.iter().enumerate() {
        match change.obstacle().map_or_else(|| source.edits(*change), Err) {
            Ok(edits) => alike.entry(edits).or_default().push(index),
            Err(obstacle) => _ = obstacles.insert(index, obstacle),
        }
    }
    (in_order(alike), obstacles)
}

/// The candidates with these edits and changes, in the order of their first changes.
fn in_order(alike: HashMap<Vec<Edit>, Vec<usize>>) -> Vec<Candidate> {
    let mut all: Vec<_> = alike.into_iter().map(|(edits, changes)| Candidate { edits, changes }).collect();
    all.sort_by_key(|candidate| candidate.changes[0]);
    all
}

/// Groups the candidates' edits by file number.
fn by_file<'c>(candidates: &[&'c Candidate]) -> BTreeMap<usize, Vec<&'c Edit>> {
    let mut files: BTreeMap<usize, Vec<&Edit>> = BTreeMap::new();
    for edit in candidates.iter().flat_map(|candidate| &candidate.edits) {
        files.entry(edit.file().into()).or_default().push(edit);
    }
    files
}

/// The state of the search for candidates that pass verification together.
struct Search<'c, S> {
    source: &'c S,
    guard: Guard<'c>,
    changes: &'c [Change<'c>],
    /// These were verified together.
    accepted: Vec<&'c Candidate>,
    obstacles: BTreeMap<usize, Obstacle>,
    trials: usize,
}

impl<'c, S: Source> Search<'c, S> {
    /// Refuses the candidates that replace the same bytes as many others, as in a loop, and returns the rest. Each would fail
    /// an evaluation of its own.
    fn uncontested(&mut self, all: &'c [Candidate]) -> Vec<&'c Candidate> {
        let mut rivals: HashMap<_, Vec<usize>> = HashMap::new();
        for (position, candidate) in all.iter().enumerate() {
            for edit in &candidate.edits {
                if let Edit::Replace { file, range, .. } = edit {
                    rivals.entry((file, range)).or_default().push(position);
                }
            }
        }
        let mut open: BTreeMap<usize, &Candidate> = all.iter().enumerate().collect();
        for position in rivals.into_values().filter(|rivals| rivals.len() > MAX_RIVALS).flatten() {
            open.remove(&position);
            self.obstacles.extend(all[position].changes.iter().map(|index| (*index, Obstacle::Contested)));
        }
        open.into_values().collect()
    }

    /// Accepts as many of the `open` candidates as possible, and records an obstacle for each of the others.
    fn run(&mut self, mut open: Vec<&'c Candidate>) {
        loop {
            let before = self.accepted.len();
            self.bisect(&open);
            // Retry the removals that a reference blocked: an accepted edit may have removed that reference.
            open.retain(|candidate| {
                matches!(self.obstacles.get(&candidate.changes[0]), Some(Obstacle::Referenced(_)))
            });
            if self.accepted.len() == before {
                return;
            }
        }
    }

    /// The second choices for the changes whose values are shared or computed, unless they were `tried` already.
    fn overrides(&self, tried: &[Candidate]) -> Vec<Candidate> {
        let tried: HashSet<&Vec<Edit>> = tried.iter().map(|candidate| &candidate.edits).collect();
        let mut alike: HashMap<Vec<Edit>, Vec<usize>> = HashMap::new();
        for (&index, obstacle) in &self.obstacles {
            if matches!(
                obstacle,
                Obstacle::Shared(_)
                    | Obstacle::OtherStacks(_)
                    | Obstacle::Computed
                    | Obstacle::EqualBranches
                    | Obstacle::Parameter
                    | Obstacle::File
                    | Obstacle::Generated
                    | Obstacle::Contested
            ) && let Ok(edits) = self.source.overriding_edits(self.changes[index])
                && !tried.contains(&edits)
            {
                alike.entry(edits).or_default().push(index);
            }
        }
        in_order(alike)
    }

    /// Accepts the second choices that pass. The others keep their first obstacle, unless only the guard objects.
    fn try_overrides(&mut self, overrides: &'c [Candidate]) {
        let first = self.obstacles.clone();
        let open = self.uncontested(overrides);
        self.bisect(&open);
        for (index, obstacle) in &mut self.obstacles {
            if !matches!(obstacle, Obstacle::OtherStacks(_)) {
                obstacle.clone_from(&first[index]);
            }
        }
    }

    /// Accepts a group if it passes verification, and otherwise tries each half. A single failure records its obstacle.
    fn bisect(&mut self, group: &[&'c Candidate]) {
        if group.is_empty() {
            return;
        }
        let changes = group.iter().flat_map(|candidate| &candidate.changes);
        match self.trial(group) {
            Ok(()) => {
                changes.for_each(|index| _ = self.obstacles.remove(index));
                self.accepted.extend(group);
            }
            Err(obstacle) if group.len() == 1 => {
                self.obstacles.extend(changes.map(|index| (*index, obstacle.clone())));
            }
            Err(_) => group.chunks(group.len().div_ceil(2)).for_each(|half| self.bisect(half)),
        }
    }

    /// Verifies the source with the edits of `group` added to those already accepted.
    fn trial(&mut self, group: &[&'c Candidate]) -> Result<(), Obstacle> {
        if self.trials == MAX_TRIALS {
            return Err(Obstacle::Unverified);
        }
        let all = [&self.accepted[..], group].concat();
        let file = |(number, edits): (usize, Vec<&Edit>)| {
            let file = self.source.files().get(number)?;
            Some(SourceFile::new(file.name.clone(), edited(&file.text, &edits)?))
        };
        let files: Option<Vec<_>> = by_file(&all).into_iter().map(file).collect();
        let files = files.ok_or(Obstacle::Contested)?;
        let changes: Vec<_> =
            all.iter().flat_map(|candidate| &candidate.changes).map(|at| self.changes[*at]).collect();
        self.trials += 1;
        self.source.verify(&files, &changes)?;
        (self.guard)(&files)
    }
}
