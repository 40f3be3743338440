//! Accounts for an expression that is replaced by its value: with a warning, with dependencies in place of its references,
//! and with checks that keep its variables at their values.
//!
//! Without those checks an edit of a variable would change some arguments of a resource and not others. After the middle
//! item of a list is removed, an instance would have the name of one item and the script of another.

use crate::mentions::Mentions;
use crate::names::{comment, string};
use crate::term::{Gap, Term};
use crate::translator::Translator;
use std::collections::BTreeSet;
use std::ops::Range;

/// A part of the current block that is replaced by its value.
pub(crate) struct Frozen<'f> {
    pub(crate) span: Option<Range<usize>>,
    pub(crate) mentions: Mentions,
    /// A clause that names the part and its replacement.
    pub(crate) outcome: String,
    pub(crate) gap: &'f Gap,
}

impl Translator<'_> {
    /// Warns of a replacement, keeps the expression's dependencies, and pins its variables to their current values.
    /// Everything that writes a value in place of an expression calls this.
    pub(crate) fn freeze(&mut self, frozen: Frozen<'_>) {
        let Frozen { span, mentions, outcome, gap } = frozen;
        self.warn(gap.cause, span.clone(), &format!("{outcome}: {}", gap.reason));
        self.record_wanted_lookups(span.as_ref(), mentions.clone());
        let dependencies = self.dependencies(mentions.clone());
        self.waits.extend(dependencies);
        let place = self.place(span);
        self.pin(mentions, &place);
    }

    /// Marks the variables behind some mentions as pinned: the forma must reject another value for them.
    fn pin(&mut self, mut mentions: Mentions, place: &str) {
        // `count.index` may select from the collection that `count` measures, so the variables of `count` are pinned
        // too.
        if mentions.0.iter().any(|address| address == "count.index")
            && mentions.0.iter().any(|address| address != "count.index")
        {
            let count = self.current.and_then(|declared| declared.attribute("count"));
            mentions.0.extend(count.map(Mentions::of).unwrap_or_default().0);
        }
        if !mentions.vary() {
            self.add_loops(&mut mentions);
        }
        for address in self.reached(mentions) {
            if let Some(name) = address.strip_prefix("var.") {
                self.pins.entry(name.to_owned()).or_insert_with(|| place.to_owned());
            }
        }
    }

    /// Adds the mentions in `count` and `for_each` of the resources behind some mentions. A fixed value that was made
    /// from all their instances would not change when an instance is added or removed.
    fn add_loops(&self, mentions: &mut Mentions) {
        let mut seen = BTreeSet::new();
        while let Some(&next) = self.dependencies(mentions.clone()).difference(&seen).next() {
            seen.insert(next);
            let declared = self.declarations[next].declared;
            let over = declared.attribute("count").or_else(|| declared.attribute("for_each"));
            mentions.0.extend(over.map(Mentions::of).unwrap_or_default().0);
        }
    }

    /// The members of `forma` that reject another value for the pinned variables among the `used` symbols.
    pub(crate) fn guards(&self, used: &BTreeSet<&str>) -> Vec<String> {
        let guard = |(name, place): (&String, &String)| {
            let key = format!("var.{name}");
            let (Ok(term), reads) = self.known.get(&key)? else { return None };
            if reads.secret || !used.contains(self.names.find(&key)?.as_str()) {
                return None;
            }
            let message = format!(
                "`{name}` has changed, but the value that replaces the expression at {place} does not follow it. Translate that \
                 expression, and remove this check."
            );
            Some(format!(
                "{}\nwhen ({} != {}) {{\nthrow({})\n}}\n",
                comment(&format!("A value from the import depends on `{name}`.")),
                term.operand(),
                Term::of_json(self.source.variables.get(name)?).code,
                string(&message)
            ))
        };
        self.pins.iter().filter_map(guard).collect()
    }
}
