//! A stack's configuration as data, which both languages write.

use super::kinds::Kind;

/// One of the two servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Dev,
    Prod,
}

impl Stage {
    pub(super) const BOTH: [Self; 2] = [Self::Dev, Self::Prod];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Dev => "dev",
            Self::Prod => "prod",
        }
    }
}

/// A stack for Formwork, and a root module for OpenTofu.
#[derive(Clone, Debug)]
pub(super) struct Stack {
    pub(super) name: &'static str,
    pub(super) stages: Vec<Stage>,
    /// The server that the provider's variables name. They always name one, so a lost setting reaches no default address.
    pub(super) in_variables: Stage,
    /// Whether the target of that server has no settings.
    pub(super) relies_on_variables: bool,
    /// A resource refers only to those before it.
    pub(super) resources: Vec<Resource>,
}

impl Stack {
    pub(super) fn get(&self, id: usize) -> &Resource {
        self.resources.iter().find(|resource| resource.id == id).expect("an edit keeps what is referred to")
    }

    /// The addresses whose replacement needs a flag, since no setting causes it.
    pub(super) fn replaced_by_flag(&self) -> Vec<String> {
        let needs_flag =
            |resource: &&Resource| resource.is_replaced && !resource.identity.kind.has_fixed_setting();
        self.resources.iter().filter(needs_flag).map(Resource::address).collect()
    }

    pub(super) fn has_settings(&self, stage: Stage) -> bool {
        !self.relies_on_variables || stage != self.in_variables
    }
}

#[derive(Clone, Debug)]
pub(super) struct Resource {
    /// It stays the same through every edit.
    pub(super) id: usize,
    pub(super) label: String,
    pub(super) identity: Identity,
    pub(super) value: usize,
    pub(super) relabel: Option<Relabel>,
    /// The value of its kind's [fixed setting](Kind::has_fixed_setting).
    pub(super) fixed_setting: bool,
    /// Whether this round replaces its object under the same name.
    pub(super) is_replaced: bool,
}

impl Resource {
    /// Its address in HCL. That is also its label in Pkl, as after an import.
    pub(super) fn address(&self) -> String {
        format!("{}.{}", self.identity.kind.type_name(), self.label)
    }
}

/// All that distinguishes an object, or a part of one, from the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) stage: Stage,
    pub(super) kind: Kind,
    /// The ids of the resources that it refers to.
    pub(super) parents: Vec<usize>,
    /// Its zone or namespace; empty if its kind has none.
    pub(super) area: &'static str,
    /// Empty if its kind has none.
    pub(super) name: &'static str,
}

/// A new label. OpenTofu always gets a `moved` block.
#[derive(Clone, Debug)]
pub(super) struct Relabel {
    pub(super) old_address: String,
    pub(super) has_alias: bool,
}

/// A provider's configuration.
pub(super) struct Target {
    pub(super) stage: Stage,
    pub(super) settings: Attributes,
}

pub(super) type Attributes = Vec<(&'static str, Expression)>;

pub(super) enum Expression {
    Text(String),
    Number(usize),
    Boolean(bool),
    /// The secret variable between two strings.
    Secret {
        before: &'static str,
        after: String,
    },
    /// An attribute of the resource with this id.
    Reference(usize, &'static str),
    /// The name in the `metadata` of the resource with this id.
    MetadataName(usize),
    List(Vec<Expression>),
    Map(Attributes),
    Block(Attributes),
    /// A block of which there may be several, so that Pkl has a list.
    RepeatableBlock(Attributes),
}

pub(super) fn text(text: impl Into<String>) -> Expression {
    Expression::Text(text.into())
}

/// A text for a string literal of either language.
pub(super) fn escaped(text: &str) -> String {
    text.replace('"', "\\\"")
}
