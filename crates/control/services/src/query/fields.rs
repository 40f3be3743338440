//! The fields that each kind of query can use.

/// The fields available in one kind of query.
#[derive(Debug)]
pub struct Vocabulary {
    /// The kind of record, as error messages name it.
    pub(super) about: &'static str,
    pub(super) fields: &'static [Field],
}

/// A field.
#[derive(Debug)]
pub(crate) struct Field {
    pub(super) name: &'static str,
    pub(super) values: Values,
}

/// The values that a field can have.
#[derive(Clone, Copy, Debug)]
pub(super) enum Values {
    /// Any string.
    Text,
    /// One of these.
    OneOf(&'static [&'static str]),
    /// None: the field is recognised but cannot be queried, for this reason.
    Fixed(&'static str),
}

const BOOLEAN: Values = Values::OneOf(&["true", "false"]);

const fn text(name: &'static str) -> Field {
    Field { name, values: Values::Text }
}

const fn field(name: &'static str, values: Values) -> Field {
    Field { name, values }
}

/// Resources.
pub const RESOURCES: Vocabulary = Vocabulary {
    about: "resources",
    fields: &[
        text("stack"),
        text("type"),
        text("label"),
        text("target"),
        text("native_id"),
        field("managed", BOOLEAN),
        text("tag"),
        field("default", BOOLEAN),
    ],
};

/// Resources that are to be destroyed.
pub const DESTROYABLE: Vocabulary = Vocabulary {
    about: "resources to destroy",
    fields: &[
        text("stack"),
        text("type"),
        text("label"),
        text("target"),
        text("native_id"),
        field("managed", Values::Fixed("only managed resources can be destroyed")),
    ],
};

/// Commands.
pub const COMMANDS: Vocabulary = Vocabulary {
    about: "commands",
    fields: &[
        text("id"),
        text("client"),
        field("command", Values::OneOf(&["apply", "destroy"])),
        field("status", Values::OneOf(&["NotStarted", "InProgress", "Success", "Failed", "Canceled"])),
        text("stack"),
        field("managed", BOOLEAN),
    ],
};

/// Targets.
pub const TARGETS: Vocabulary = Vocabulary {
    about: "targets",
    fields: &[
        text("label"),
        text("namespace"),
        field("discoverable", BOOLEAN),
        field("health", Values::OneOf(&["unknown", "reachable", "unreachable", "reap-pending", "reaped"])),
    ],
};

/// Stacks.
pub const STACKS: Vocabulary = Vocabulary { about: "stacks", fields: &[text("label"), text("policy")] };

/// Policies.
pub const POLICIES: Vocabulary =
    Vocabulary { about: "policies", fields: &[text("label"), text("type"), text("stack")] };

/// Generators.
pub const GENERATORS: Vocabulary =
    Vocabulary { about: "generators", fields: &[text("label"), text("type"), text("stack")] };
