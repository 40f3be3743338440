//! The [`Translator`], which holds the state of one translation. The other modules add its methods.
//!
//! A symbol stands in the text for a name that is chosen at the end.

use crate::arguments::DirectReads;
use crate::data_sources::{DataSourceChoices, DataSourceFindings};
use crate::declarations::Declaration;
use crate::draft::ExpectedInstances;
use crate::names::{Names, comment, string};
use crate::secrets::WithheldSecrets;
use crate::term::{Gap, Term, Translated};
use crate::{Cause, Corrections, Source, Warning};
use formwork_hcl::hcl::edit::expr::Expression;
use formwork_hcl::{TopLevelBlock, Variable};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Begins the line that names the site of the lines after it. It is removed from the text.
pub(crate) const SITE: char = '\u{3}';

/// The parts of a file, in their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Section {
    Import,
    /// The classes and functions that variables need.
    Class,
    Variable,
    Local,
    Target,
    Declaration,
}

/// A part of a file that is written only if its symbol is used.
#[derive(Clone)]
pub(crate) struct Definition {
    pub(crate) symbol: String,
    pub(crate) section: Section,
    pub(crate) text: String,
}

/// The kinds of value that an expression has read.
#[derive(Clone, Copy, Default)]
pub(crate) struct Reads {
    /// A secret variable.
    pub(crate) secret: bool,
    /// A variable without a type, whose objects may get other keys.
    pub(crate) untyped: bool,
    /// Something that may be null.
    pub(crate) null: bool,
}

impl Reads {
    pub(crate) fn add(&mut self, other: Self) {
        self.secret |= other.secret;
        self.untyped |= other.untyped;
        self.null |= other.null;
    }
}

/// The loop of the block that is being translated.
#[derive(Clone)]
pub(crate) struct Loop {
    /// The code of the current key.
    pub(crate) key: String,
    /// The start of an HCL `for` expression that maps each key to a value; the value and `}` follow.
    pub(crate) in_hcl: String,
    /// The kinds of value that its collection has read.
    pub(crate) reads: Reads,
}

/// One attempt to translate a configuration.
pub(crate) struct Translator<'a> {
    pub(crate) source: &'a Source<'a>,
    pub(crate) corrections: &'a Corrections,
    pub(crate) choices: &'a DataSourceChoices,
    pub(crate) findings: DataSourceFindings,
    pub(crate) variables: Vec<Variable>,
    pub(crate) locals: BTreeMap<&'a str, (&'a TopLevelBlock, &'a Expression)>,
    pub(crate) declarations: Vec<Declaration<'a>>,
    /// The resources, data sources and calls by address, each with its position if it is declared.
    pub(crate) blocks: BTreeMap<String, (&'a TopLevelBlock, Option<usize>)>,
    pub(crate) names: Names,
    pub(crate) definitions: Vec<Definition>,
    /// The Pkl file for each file of the configuration.
    pub(crate) files: BTreeMap<String, String>,
    /// The Pkl files of the symbols that stand for a part of the configuration.
    pub(crate) homes: BTreeMap<String, String>,
    /// The translated locals, variables and outputs of other states.
    pub(crate) known: BTreeMap<String, (Translated, Reads)>,
    /// The names that the enclosing loops bind, innermost last.
    pub(crate) scope: Vec<(String, Term)>,
    pub(crate) depth: usize,
    pub(crate) reads: Reads,
    pub(crate) direct_reads: DirectReads,
    /// The block that is being translated.
    pub(crate) current: Option<&'a TopLevelBlock>,
    /// Whether the state marks the argument that is being translated as sensitive.
    pub(crate) is_in_sensitive_argument: bool,
    pub(crate) own_loop: Option<Loop>,
    /// The declarations that it must wait for, because a value has replaced a reference.
    pub(crate) waits: BTreeSet<usize>,
    pub(crate) withheld: WithheldSecrets,
    /// The variables on which a value from the import depends, each with the check that rejects another value.
    pub(crate) pins: BTreeMap<String, String>,
    /// The secret variables behind arguments that keep the state's values.
    pub(crate) frozen_secrets: BTreeSet<String>,
    pub(crate) warnings: Vec<Warning>,
    pub(crate) refusals: Vec<String>,
    pub(crate) questions: BTreeSet<String>,
    pub(crate) expected: Vec<ExpectedInstances>,
}

/// The file and line of a part of a block.
pub(crate) fn place(declared: &TopLevelBlock, span: Option<Range<usize>>) -> String {
    format!("{}:{}", declared.file, line_of(declared, span))
}

/// A warning about a part of a block.
pub(crate) fn warning(
    cause: Cause,
    declared: &TopLevelBlock,
    span: Option<Range<usize>>,
    message: &str,
) -> Warning {
    Warning { file: declared.file.clone(), line: line_of(declared, span), cause, message: message.to_owned() }
}

fn line_of(declared: &TopLevelBlock, span: Option<Range<usize>>) -> usize {
    span.map_or(declared.line, |span| declared.line_at(span.start))
}

/// The line that starts a site.
pub(crate) fn site(name: &str) -> String {
    format!("{SITE}{}", name.replace(char::is_control, " "))
}

impl Translator<'_> {
    /// The file and line of a part of the current block.
    pub(crate) fn place(&self, span: Option<Range<usize>>) -> String {
        self.current.map_or_default(|declared| place(declared, span))
    }

    /// Adds a warning about a part of the current block.
    pub(crate) fn warn(&mut self, cause: Cause, span: Option<Range<usize>>, message: &str) {
        self.warnings.extend(self.current.map(|declared| warning(cause, declared, span, message)));
    }

    /// Warns that something is left out, and returns a comment that says so.
    pub(crate) fn leave_out(&mut self, span: Option<Range<usize>>, subject: &str, gap: &Gap) -> String {
        self.warn(gap.cause, span.clone(), &format!("{subject} is left out: {}", gap.reason));
        comment(&format!("Left out: {subject} ({}).", self.place(span)))
    }

    /// Asks the user to write a value, and returns the code that stands in for it.
    pub(crate) fn refuse(&mut self, span: Option<Range<usize>>, subject: &str, gap: &Gap) -> String {
        let place = self.place(span);
        self.refusals.push(format!("{place}: cannot translate {subject}: {}", gap.reason));
        format!("throw({})", string(&format!("Translate {subject} from {place}.")))
    }

    /// Fails if an earlier draft has failed at a site.
    pub(crate) fn check_not_failed_before(&self, site: &str) -> Translated<()> {
        self.corrections.failed.get(site).map_or(Ok(()), |failure| Err(failure.gap()))
    }

    /// Adds the definition of a symbol, unless it has one.
    pub(crate) fn define(&mut self, symbol: &str, section: Section, text: String) {
        if self.definitions.iter().all(|definition| definition.symbol != symbol) {
            self.definitions.push(Definition { symbol: symbol.to_owned(), section, text });
        }
    }

    /// Imports a Pkl module, and returns its symbol. `wishes` are the names for it, in order of preference.
    pub(crate) fn import(&mut self, uri: &str, wishes: &[&str]) -> String {
        let symbol = self.names.symbol(uri, wishes);
        self.define(&symbol, Section::Import, format!("import {} as {symbol}", string(uri)));
        symbol
    }

    /// The symbol of the module `formae.pkl`.
    pub(crate) fn formae(&mut self) -> String {
        self.import("@formae/formae.pkl", &["formae"])
    }

    /// Runs `translate`, and returns its reads without adding them to those of the enclosing expression.
    pub(crate) fn tracking_reads<T>(&mut self, translate: impl FnOnce(&mut Self) -> T) -> (T, Reads) {
        let outer = std::mem::take(&mut self.reads);
        let result = translate(self);
        (result, std::mem::replace(&mut self.reads, outer))
    }

    /// Translates something that must not use a secret variable.
    pub(crate) fn without_secrets<T>(
        &mut self,
        translate: impl FnOnce(&mut Self) -> Translated<T>,
    ) -> Translated<T> {
        match self.tracking_reads(translate) {
            (_, Reads { secret: true, .. }) => Err(Gap::secret()),
            (result, _) => result,
        }
    }

    /// Translates a named value outside of all loops, and caches the result under `key`.
    pub(crate) fn once(&mut self, key: &str, translate: impl FnOnce(&mut Self) -> Translated) -> Translated {
        if !self.known.contains_key(key) {
            // A value that refers to itself finds this entry, which ends the recursion.
            self.known.insert(key.to_owned(), (Err(Gap::new("it refers to itself")), Reads::default()));
            let scope = std::mem::take(&mut self.scope);
            let was_sensitive = std::mem::take(&mut self.is_in_sensitive_argument);
            let translated = self.tracking_reads(translate);
            self.is_in_sensitive_argument = was_sensitive;
            self.scope = scope;
            self.known.insert(key.to_owned(), translated);
        }
        let (term, reads) = &self.known[key];
        self.reads.add(*reads);
        term.clone()
    }
}
