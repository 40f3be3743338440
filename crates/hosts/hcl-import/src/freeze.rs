//! Accounts for an expression that is replaced by its value: with a warning, with dependencies in place of its references,
//! and with checks that keep its variables at their values.
//!
//! Without those checks an edit of a variable would change some arguments of a resource and not others. After the middle
//! item of a list is removed, an instance would have the name of one item and the script of another.

use crate::checkout::workspace_variable;
use crate::inputs::InputSearch;
use crate::mentions::Mentions;
use crate::names::{comment, string};
use crate::term::{Gap, Term};
use crate::translator::{Section, Translator};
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

    /// Records the secret variables that an argument mentions and its `code` does not use. No check can pin a secret, so
    /// the next draft keeps them out of all resources. Otherwise a new password would reach only some of its places.
    pub(crate) fn freeze_secrets(&mut self, mentions: Mentions, code: &str) {
        let used = self.used_by(vec![code], |definition| definition.section == Section::Local);
        let is_used = |name: &String| {
            self.names.find(&format!("var.{name}")).is_some_and(|symbol| used.contains(symbol.as_str()))
        };
        let names = self.secret_variables(mentions).into_iter().map(|variable| variable.name.clone());
        let unused: Vec<String> = names.filter(|name| !is_used(name)).collect();
        self.frozen_secrets.extend(unused);
    }

    /// Pins the variables behind some mentions: the forma declares them, and rejects another value for them.
    fn pin(&mut self, mut mentions: Mentions, place: &str) {
        let source = self.source;
        let search = InputSearch {
            configuration: source.configuration,
            modules: source.modules,
            follows_loops: !mentions.vary(),
        };
        // `count.index` may select from the collection that `count` measures.
        let selects =
            mentions.has("count.index") && mentions.0.iter().any(|address| address != "count.index");
        if (selects || mentions.has("each.value"))
            && let Some(declared) = self.current
            && let Some(over) = declared.attribute("count").or_else(|| declared.attribute("for_each"))
        {
            mentions.1.extend(Mentions::from_expression(over).1);
        }
        for address in search.behind(mentions) {
            if !self.pins.contains_key(&address)
                && let Some(guard) = self.guard(&address, place)
            {
                self.pins.insert(address, guard);
            }
        }
    }

    /// The checks of the pinned variables. One that may hold a part of a secret is not written for its check alone, but
    /// only if it is among the `used` symbols.
    pub(crate) fn guards(&self, used: &BTreeSet<&str>) -> String {
        let is_written = |address: &str| {
            !address.starts_with("var.")
                || !self.withheld.ingredients.contains(address)
                || self.names.find(address).is_some_and(|symbol| used.contains(symbol.as_str()))
        };
        self.pins.iter().filter(|(address, _)| is_written(address)).map(|(_, guard)| guard.as_str()).collect()
    }

    /// The member of `forma` that rejects another value of a variable or another workspace. A secret variable has
    /// none, since the check would reveal its value.
    fn guard(&mut self, address: &str, place: &str) -> Option<String> {
        let source = self.source;
        let (name, term, value) = if ["terraform.workspace", "tofu.workspace"].contains(&address) {
            let term = self.without_secrets(Self::workspace).ok()?;
            (workspace_variable(source.configuration), term, Term::text(source.workspace))
        } else {
            let name = address.strip_prefix("var.")?;
            let term = self.without_secrets(|this| this.variable(name)).ok()?;
            (name.to_owned(), term, Term::of_json(source.variables.get(name)?))
        };
        let message = format!(
            "`{name}` has changed, but the value that replaces the expression at {place} does not follow it. Translate that \
             expression, and remove this check."
        );
        Some(format!(
            "{}\nwhen ({} != {}) {{\nthrow({})\n}}\n",
            comment(&format!("A value from the import depends on `{name}`.")),
            term.operand(),
            value.code,
            string(&message)
        ))
    }
}
