//! Decides which data sources are looked up, and translates the attributes of those.
//!
//! A reference is resolved only during the apply. A reference is better than a lookup where it is enough, since it
//! needs no provider during evaluation. So a data source becomes a lookup only if that saves an expression from being
//! replaced by its value.

use crate::declarations::{Declaration, Repeat};
use crate::mentions::Mentions;
use crate::names::string;
use crate::shape::{Field, Fields, Shape};
use crate::term::{Gap, Term, Translated, Ty};
use crate::translator::{Section, Translator, site};
use crate::{Corrections, Draft, Source};
use formwork_forma_model::extract::frames::HOLE;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Begins the name of a lookup's site. The address of its data source follows.
pub(crate) const LOOKUP_SITE: &str = "lookup ";

/// The treatment of data sources, by their addresses. All others are declared, and referred to.
#[derive(Default)]
pub(crate) struct DataSourceChoices {
    pub(crate) looked_up: BTreeSet<String>,
    /// The data sources that cannot be declared, each with the reason.
    pub(crate) left_out: BTreeMap<String, String>,
}

/// The facts from one translation that the choices for the next one depend on.
#[derive(Default)]
pub(crate) struct DataSourceFindings {
    /// For each expression without a translation, by its file and offset: the data sources whose values may give it one.
    wanted: BTreeMap<(String, usize), BTreeSet<String>>,
    /// The data sources that cannot be declared, each with the reason.
    unusable: BTreeMap<String, String>,
}

/// Translates a configuration with the lookups that it needs.
pub(crate) fn translate(source: &Source<'_>, corrections: &Corrections) -> Result<Draft, Vec<String>> {
    let attempt = |choices: &DataSourceChoices| Translator::new(source, corrections, choices)?.document();
    let mut choices = DataSourceChoices::default();
    let (draft, first) = attempt(&choices)?;
    if first.wanted.is_empty() && first.unusable.is_empty() {
        return Ok(draft);
    }
    // Try every lookup that might help, then keep those after which an expression has a translation.
    choices.looked_up = first.wanted.values().flatten().cloned().collect();
    let (_, second) = attempt(&choices)?;
    let solved = first.wanted.into_iter().filter(|(place, _)| !second.wanted.contains_key(place));
    choices.looked_up = solved.flat_map(|(_, addresses)| addresses).collect();
    // Leaving one out can make another unusable.
    loop {
        let (draft, findings) = attempt(&choices)?;
        if findings.unusable.is_empty() {
            return Ok(draft);
        }
        choices.left_out.extend(findings.unusable);
    }
}

impl Declaration<'_> {
    pub(crate) fn is_data(&self) -> bool {
        self.declared.kind() == "data"
    }

    /// Whether it is a member of `forma`. A lookup needs that only for references to its secrets.
    pub(crate) fn is_listed(&self) -> bool {
        self.lookup.is_none() || self.outputs.values().any(|field| field.is_secret)
    }
}

impl Translator<'_> {
    /// Records the data sources whose lookup might give a translation to the expression at `span`, which has none.
    pub(crate) fn record_wanted_lookups(&mut self, span: Option<&Range<usize>>, mentions: Mentions) {
        let sources = self
            .dependencies(mentions)
            .into_iter()
            .filter_map(|position| self.early_readable_sources(position));
        let addresses: BTreeSet<String> = sources.flatten().collect();
        if let Some(declared) = self.current
            && !addresses.is_empty()
        {
            let place = (declared.file.clone(), span.map_or(0, |span| span.start));
            self.findings.wanted.entry(place).or_default().extend(addresses);
        }
    }

    /// The addresses of a data source and of those that it uses, if all can be read before anything is adopted.
    fn early_readable_sources(&self, position: usize) -> Option<BTreeSet<String>> {
        let mut addresses = BTreeSet::new();
        let mut open = vec![position];
        while let Some(next) = open.pop() {
            let declaration = &self.declarations[next];
            let mentions = Mentions::from_body(&declaration.declared.block.body);
            if !declaration.is_data() || !self.secret_variables(mentions).is_empty() {
                return None;
            }
            if addresses.insert(declaration.address.clone()) {
                open.extend(&declaration.dependencies);
            }
        }
        Some(addresses)
    }

    /// Records that a data source cannot be declared, because its argument `key` has no translation. Unlike a
    /// resource, a data source has no stored value that it could keep.
    pub(crate) fn mark_unusable(&mut self, position: usize, key: &str, gap: &Gap) {
        let reason = format!("its `{key}` has no translation: {}", gap.reason);
        self.findings.unusable.entry(self.declarations[position].address.clone()).or_insert(reason);
    }

    /// Imports the Pkl module with the lookup functions, and returns its symbol.
    pub(crate) fn lookup_module(&mut self) -> String {
        self.import("@formae/lookup.pkl", &["lookup", "lookup_functions"])
    }

    /// Defines the values of a data source, if it is looked up. `target` is the reference to its target.
    pub(crate) fn define_lookup(&mut self, position: usize, target: &str) {
        let declaration = &self.declarations[position];
        let Some(values) = declaration.lookup.clone() else { return };
        let Declaration { declared, repeat, .. } = *declaration;
        let sources = declaration.symbol.clone();
        let own = site(&format!("{LOOKUP_SITE}{}", declaration.address));
        let call = format!("{}.data({}", self.lookup_module(), target.trim_end_matches(".res"));
        let key = self.loop_variable("key");
        let source = self.loop_variable("source");
        let code = match repeat {
            Repeat::Once => format!("{call}, {sources})"),
            Repeat::Count => format!("new Listing {{ for ({source} in {sources}) {{ {call}, {source}) }} }}"),
            Repeat::SomeOfCount | Repeat::ForEach => {
                format!(
                    "new Mapping {{ for ({key}, {source} in {sources}) {{ [{key}] = {call}, {source}) }} }}"
                )
            }
        };
        self.define(&values, Section::Declaration, format!("{own}\nlocal {values} = {code}"));
        self.assign_file(&values, declared);
    }
}

/// An attribute of the result of a lookup.
pub(crate) fn looked_up(result: &Term, field: &Field) -> Translated {
    if field.shape.has_secret() {
        return Err(Gap::secret());
    }
    let (conversion, ty) = if field.is_secret {
        (String::new(), Ty::Ref(field.shape.clone()))
    } else {
        conversion_of(&field.shape)
    };
    let name = if field.name == "default" { "default_" } else { &field.name };
    Ok(result.then(&format!(".{}{conversion}", pkl_data::identifier::in_source(name)), ty).framed(HOLE))
}

/// The calls that turn the `List`s and `Map`s of a lookup into the collections of a term, and the type of that term.
fn conversion_of(shape: &Shape) -> (String, Ty) {
    match shape {
        Shape::Text => (String::new(), Ty::Text),
        Shape::Number => (String::new(), Ty::Number),
        Shape::Bool => (String::new(), Ty::Bool),
        Shape::Any => (String::new(), Ty::Plain),
        Shape::Set(element) if **element == Shape::Text => {
            ("?.sort()?.toListing()".to_owned(), Ty::Set(Ty::Text.into()))
        }
        Shape::List(element) | Shape::Set(element) => {
            let (inner, ty) = conversion_of(element);
            let each = if inner.is_empty() { inner } else { format!("?.map((part) -> part{inner})") };
            (format!("{each}?.toListing()"), Ty::List(ty.into()))
        }
        Shape::Map(element) => {
            let (inner, ty) = conversion_of(element);
            let each =
                if inner.is_empty() { inner } else { format!("?.mapValues((_, part) -> part{inner})") };
            (format!("{each}?.toMapping()"), Ty::Map(ty.into()))
        }
        Shape::Object(fields) => {
            let object = object_of(fields);
            (format!(".ifNonNull((part) -> {})", object.code), object.ty)
        }
        Shape::One(fields) => {
            let object = object_of(fields);
            (format!(".ifNonNull((part) -> new Listing {{ {} }})", object.code), Ty::List(object.ty.into()))
        }
    }
}

/// The object that has the members of the `Map` named `part`.
fn object_of(fields: &Fields) -> Term {
    let member = |(key, field): (&String, &Field)| {
        let (conversion, ty) = conversion_of(&field.shape);
        (key.clone(), Term::new(format!("part.getOrNull({}){conversion}", string(key)), ty))
    };
    Term::object(fields.iter().map(member).collect())
}
