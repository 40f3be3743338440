//! Reads the values that a chart has looked up, and puts them in place of their placeholders.

use super::generated::entries_in;
use crate::calls::find;
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::concealed::hiding_command;
use crate::helm::generated_values::copies::{Copies, Source};
use crate::helm::generated_values::pattern::Pattern;
use crate::helm::generated_values::settle::Known;
use crate::helm::generated_values::{Entry, SECRET_TYPE};
use crate::helm::render_context::Address;
use crate::object::{Identity, is_our_data};
use formwork_core_model::reserved::CHANGED_SOURCES;
use formwork_core_model::{Json, sha256_hex};
use std::collections::{BTreeMap, BTreeSet};

/// Adds [`CHANGED_SOURCES`] to the answer about a release's Secret of generated values, if it has outdated copies of objects
/// outside the release.
pub(crate) async fn note_changed_sources(
    session: &Session,
    live: &Json,
    shown: &mut Json,
) -> Result<(), Failure> {
    if live["type"] != SECRET_TYPE {
        return Ok(());
    }
    let mut entries = entries_in(live);
    entries.retain(|entry| entry.foreign_sources().next().is_some());
    let originals = Originals::read(session, &entries).await?;
    for copies in entries.iter().filter_map(|entry| entry.copies.as_ref()) {
        for source in originals.changed(copies).filter(|source| copies.foreign.contains(&source.object)) {
            let (object, field) = source.names();
            shown[CHANGED_SOURCES][object][field] = true.into();
        }
    }
    Ok(())
}

/// The live objects that entries copy from.
pub(super) struct Originals(BTreeMap<Address, Json>);

impl Originals {
    pub(super) async fn read(session: &Session, entries: &[Entry]) -> Result<Self, Failure> {
        let addresses: BTreeSet<Address> =
            entries.iter().flat_map(Entry::sources).map(|source| source.object.clone()).collect();
        let mut objects = BTreeMap::new();
        for address in addresses {
            let identity =
                Identity::new(&address.api_version, &address.kind, &address.namespace, &address.name);
            identity.check()?;
            match find(session, &identity).await {
                Ok(found) => objects.extend(found.map(|found| (address, found.live))),
                // `lookup` no longer finds it either, and the copies stay until the next revision.
                Err(failure) if matches!(failure.cause, Cause::Denied) => {}
                Err(failure) => return Err(failure),
            }
        }
        Ok(Self(objects))
    }

    fn value(&self, source: &Source) -> Option<Vec<u8>> {
        source.value_in(self.0.get(&source.object)?)
    }

    /// Whether a value has changed since these stored entries copied it, other than by the release's own writes.
    pub(super) fn have_changed(&self, stored: &[Entry]) -> bool {
        let is_own_write = |source: &Source| {
            let written = self.0.get(&source.object).zip(source.key());
            stored.iter().flat_map(Entry::foreign_sources).all(|foreign| foreign != source)
                && written.is_none_or(|(live, key)| is_our_data(live, key))
        };
        let copies = stored.iter().filter_map(|entry| entry.copies.as_ref());
        copies.flat_map(|copies| self.changed(copies)).any(|source| !is_own_write(source))
    }

    /// The sources that have other values than when they were read.
    fn changed<'a>(&'a self, copies: &'a Copies) -> impl Iterator<Item = &'a Source> {
        copies.read().filter_map(|(source, digest)| {
            self.value(source).is_some_and(|value| sha256_hex(&value) != *digest).then_some(source)
        })
    }

    /// Replaces the placeholders in an entry's pattern, and in its newly generated value.
    pub(super) fn fill(&self, entry: &mut Entry, known: &mut Known) -> Result<(), Failure> {
        let (Some(mut copies), Some(pattern)) = (entry.copies.clone(), entry.pattern.clone()) else {
            return Ok(());
        };
        let old = known.earlier.iter().find(|old| old.key == entry.key).and_then(|old| old.copies.clone());
        let applied = old.filter(|old| old.rendering == copies.rendering);
        if let Some(source) = self.changed(&copies).find(|_| applied.is_none()) {
            let message = format!(
                "the plan is outdated: {} has changed since the chart was rendered with it. Plan again",
                source.shown()
            );
            return Err(Failure::new(Cause::Invalid, message));
        }
        let values: Option<Vec<Vec<u8>>> = copies.sources.iter().map(|source| self.value(source)).collect();
        let present = known.stored.get(&entry.key).or_else(|| known.live.get(&entry.key));
        let filled = match (values, present) {
            (Some(values), _) if applied.is_none() || present.is_none() => {
                let read = copies.digests.len();
                copies.digests.extend(values.iter().skip(read).map(|value| sha256_hex(value)));
                with_values(entry, &pattern, &values)?
            }
            // The same rendering has been applied, which may have changed or deleted the originals.
            (_, Some(value)) => {
                copies = applied.unwrap_or(copies);
                Some(Pattern::literal(value))
            }
            (_, None) => None,
        };
        let Some(filled) = filled else {
            let message = format!(
                "{} copies a value that is gone, has changed, or is not text. To look it up again, set the chart's `rerun` to a \
                 new text",
                entry.shown()
            );
            return Err(Failure::new(Cause::Invalid, message));
        };
        let first = known.drawn_patterns.remove(&entry.key).unwrap_or(pattern);
        if let Some(value) =
            known.drawn.remove(&entry.key).and_then(|drawn| filled.with_parts_of(&first, &drawn))
        {
            known.drawn.insert(entry.key.clone(), value);
        }
        entry.pattern = Some(filled);
        entry.copies = Some(copies);
        Ok(())
    }
}

/// An entry's pattern with the values of its sources; `None` if they are unlike their placeholders.
fn with_values(entry: &Entry, pattern: &Pattern, values: &[Vec<u8>]) -> Result<Option<Pattern>, Failure> {
    let by_placeholder: BTreeMap<String, (&Source, &Vec<u8>)> = entry
        .sources()
        .iter()
        .zip(values)
        .map(|(source, value)| (source.placeholder(), (source, value)))
        .collect();
    if by_placeholder.values().any(|(source, value)| !source.admits(value)) {
        return Ok(None);
    }
    let mut unquoted = None;
    let filled = pattern.with_copies(&mut |occurrence| {
        let (source, value) = *by_placeholder.get(&occurrence.placeholder)?;
        if occurrence.needs_quotes(value) {
            unquoted = Some(source);
        }
        Some(value.clone())
    });
    let Some(source) = unquoted else { return Ok(filled) };
    let message = format!(
        "{} is YAML with {}, which may need quotes there. Set that value in the chart's `values`. If the chart still \
         looks it up, run `{}`",
        entry.shown(),
        source.shown(),
        hiding_command(&source.object)
    );
    Err(Failure::new(Cause::Invalid, message))
}
