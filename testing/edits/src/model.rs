//! A forma as data, in terms that fit every back end.

use std::collections::BTreeMap;
use std::fmt;

/// A kind of back end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    /// The LOCAL plugin.
    Local,
    /// The POSTGRES plugin.
    Postgres,
    /// The K8S plugin.
    Kubernetes,
    /// The AWS provider, through the bridge.
    Aws,
}

impl Backend {
    /// Every back end, the cheapest first.
    pub const ALL: [Self; 4] = [Self::Local, Self::Postgres, Self::Kubernetes, Self::Aws];

    /// Its name after `--backend`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Postgres => "postgres",
            Self::Kubernetes => "kubernetes",
            Self::Aws => "aws",
        }
    }

    /// Whether a Terraform provider serves it. Its schema names no containers and no unique properties.
    pub(crate) fn is_bridged(self) -> bool {
        self == Self::Aws
    }

    /// Whether a command's variables decide where a target leads.
    pub(crate) fn has_credentials_in_variables(self) -> bool {
        matches!(self, Self::Kubernetes | Self::Aws)
    }

    /// Whether the create of an object that exists succeeds.
    pub(crate) fn overwrites_on_create(self) -> bool {
        self == Self::Aws
    }

    /// Whether a new name keeps the object.
    pub(crate) fn renames_in_place(self, name: Name) -> bool {
        self == Self::Postgres && name.container().is_some()
    }

    /// Whether a second type can manage the object.
    pub(crate) fn has_second_type(self, name: Name) -> bool {
        match (self, name) {
            (Self::Aws, Name::Item { .. }) => true,
            (Self::Kubernetes, Name::Item { container, .. }) => container.is_multiple_of(2),
            _ => false,
        }
    }
}

/// One of a back end's two directories, servers, clusters or accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    Home,
    Other,
}

impl Place {
    pub(crate) const BOTH: [Self; 2] = [Self::Home, Self::Other];

    pub(crate) fn name(self) -> &'static str {
        self.choose(["home", "other"])
    }

    /// This place's half of a pair.
    pub(crate) fn choose<T>(self, [home, other]: [T; 2]) -> T {
        match self {
            Self::Home => home,
            Self::Other => other,
        }
    }
}

/// The state of the context that targets follow: a link, a kubeconfig or a profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Context {
    Normal,
    /// It leads to the other place.
    Switched,
    /// No target can be read.
    Unreadable,
}

impl Context {
    pub(crate) fn place(self) -> Place {
        if self == Self::Switched { Place::Other } else { Place::Home }
    }
}

/// An object's name in its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Name {
    /// A back end with two kinds of container uses one for even numbers and one for odd numbers.
    Container(u32),
    Item {
        container: u32,
        number: u32,
    },
    /// An object outside all containers.
    Loose(u32),
}

impl Name {
    pub(crate) fn is_container(self) -> bool {
        matches!(self, Self::Container(_))
    }

    pub(crate) fn container(self) -> Option<Self> {
        if let Self::Item { container, .. } = self { Some(Self::Container(container)) } else { None }
    }

    /// The name without its container's.
    pub(crate) fn own(self) -> String {
        match self {
            Self::Container(number) => format!("c{number}"),
            Self::Item { number, .. } => format!("i{number}"),
            Self::Loose(number) => format!("x{number}"),
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(container) = self.container() {
            write!(formatter, "{container}/")?;
        }
        formatter.write_str(&self.own())
    }
}

/// An object's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Address {
    pub(crate) place: Place,
    pub(crate) name: Name,
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.place.name(), self.name)
    }
}

/// Objects with their values. A container's value is empty.
pub(crate) type Objects = BTreeMap<Address, String>;

pub(crate) const STACKS: [&str; 2] = ["blue", "green"];

/// The value of the secret variable. A value that begins with it is computed from that variable.
pub(crate) const SECRET: &str = "Vb7kQ2mXr9Lw4Tz8";

/// One of the project's two environments, which share a state. Each has its own forma.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Environment {
    /// The one that the edits are made in.
    Prod,
    /// A neighbour, which must not affect the other.
    Dev,
}

impl Environment {
    pub(crate) fn file(self) -> &'static str {
        match self {
            Self::Prod => "main.pkl",
            Self::Dev => "dev.pkl",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Safeguard {
    Protect,
    Retain,
}

/// One of a forma's three targets, whatever its label is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    /// It follows the context.
    Main,
    /// It follows the context too, and is spelled differently at first.
    Twin,
    /// It names the other place.
    Far,
}

impl Role {
    pub(crate) fn place(self) -> Place {
        if self == Self::Far { Place::Other } else { Place::Home }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    pub(crate) label: String,
    /// Whether its address has the second of two spellings.
    pub(crate) respelled: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent options, not states")]
pub(crate) struct Resource {
    /// Unique in the whole forma.
    pub(crate) label: String,
    pub(crate) stack: &'static str,
    pub(crate) target: Role,
    pub(crate) name: Name,
    /// A number, perhaps after [`SECRET`]; empty for a container.
    pub(crate) value: String,
    /// Whether a property has the second of two spellings.
    pub(crate) respelled: bool,
    pub(crate) alias: Option<String>,
    pub(crate) creates_first: bool,
    pub(crate) safeguard: Option<Safeguard>,
    /// Whether it has the second of two types that manage the same object.
    pub(crate) retyped: bool,
    /// The resources in its `dependsOn`, by the names of their objects.
    pub(crate) depends_on: Vec<Name>,
    /// Whether a loose object has a property with which its write fails during the apply.
    pub(crate) is_rejected: bool,
    /// Whether it declares a property that otherwise has its provider's default. On AWS an item has one, and elsewhere a loose object.
    pub(crate) overrides_default: bool,
}

impl Resource {
    /// A resource without options, whose label and value are made from a number.
    pub(crate) fn new(number: u32, name: Name, stack: &'static str, target: Role) -> Self {
        Self {
            label: format!("label-{number}"),
            stack,
            target,
            name,
            value: if name.is_container() { String::new() } else { number.to_string() },
            respelled: false,
            alias: None,
            creates_first: false,
            safeguard: None,
            retyped: false,
            depends_on: Vec::new(),
            is_rejected: false,
            overrides_default: false,
        }
    }

    /// Whether its value only marks the place of a reference.
    pub(crate) fn has_reference(&self) -> bool {
        self.value.starts_with('<')
    }

    pub(crate) fn address(&self) -> Address {
        Address { place: self.target.place(), name: self.name }
    }
}

/// The forma.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Source {
    pub(crate) targets: BTreeMap<Role, Target>,
    pub(crate) resources: Vec<Resource>,
}

impl Source {
    pub(crate) fn empty() -> Self {
        let target = |label: &str, respelled| Target { label: label.to_owned(), respelled };
        let targets = [
            (Role::Main, target("main", false)),
            (Role::Twin, target("twin", true)),
            (Role::Far, target("far", false)),
        ];
        Self { targets: targets.into(), resources: Vec::new() }
    }

    pub(crate) fn objects(&self) -> Objects {
        self.resources.iter().map(|resource| (resource.address(), resource.value.clone())).collect()
    }

    pub(crate) fn at(&self, address: Address) -> Option<&Resource> {
        self.resources.iter().find(|resource| resource.address() == address)
    }

    pub(crate) fn has_secret(&self) -> bool {
        self.resources.iter().any(|resource| resource.value.starts_with(SECRET))
    }

    pub(crate) fn uses(&self, role: Role) -> bool {
        self.resources.iter().any(|resource| resource.target == role)
    }

    /// Whether both stacks and the main target have a resource. The oracle does not model the rules for emptying a
    /// stack, and a target without resources may lead anywhere.
    pub(crate) fn is_populated(&self) -> bool {
        self.uses(Role::Main)
            && STACKS.iter().all(|stack| self.resources.iter().any(|resource| resource.stack == *stack))
    }
}
