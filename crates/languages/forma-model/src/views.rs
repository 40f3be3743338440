//! Typed access to a forma's policies and variables.
//!
//! Both stay JSON, because they are stored, hashed and shown exactly as the forma wrote them.

use formwork_core_model::Json;

/// A stack policy in a forma's wire format.
#[derive(Clone, Copy)]
pub struct PolicyView<'a>(pub &'a Json);

/// The time at which a TTL policy destroys its stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifetime<'a> {
    /// This many seconds after the stack's creation.
    Seconds(u64),
    /// At a fixed time, which has not been parsed yet.
    Until(&'a str),
}

impl<'a> PolicyView<'a> {
    /// Its own label.
    pub fn label(self) -> Option<&'a str> {
        self.0["Label"].as_str()
    }

    /// The name of its type; `None` for a reference to a shared policy.
    pub fn type_name(self) -> Option<&'a str> {
        self.0["Type"].as_str()
    }

    /// Whether it destroys its stack after some time.
    pub fn is_ttl(self) -> bool {
        self.type_name() == Some("ttl")
    }

    /// Whether it reverts drift.
    pub fn is_auto_reconcile(self) -> bool {
        self.type_name() == Some("auto-reconcile")
    }

    /// Whether it destroys the dependents of its stack too.
    pub fn cascades(self) -> bool {
        self.is_ttl() && self.0["OnDependents"] == "cascade"
    }

    /// The lifetime that a TTL policy sets; `None` for any other policy.
    pub fn lifetime(self) -> Option<Lifetime<'a>> {
        if !self.is_ttl() {
            return None;
        }
        match self.0["TTLSeconds"].as_u64() {
            Some(seconds) => Some(Lifetime::Seconds(seconds)),
            None => self.0["ExpiresAt"].as_str().map(Lifetime::Until),
        }
    }

    /// The interval of an auto-reconcile policy; `None` for any other policy.
    pub fn interval_seconds(self) -> Option<u64> {
        if self.is_auto_reconcile() { self.0["IntervalSeconds"].as_u64() } else { None }
    }
}

/// An input variable: one of the `properties` of a [`Forma`](crate::Forma).
#[derive(Clone, Copy)]
pub struct VariableView<'a>(pub &'a Json);

impl<'a> VariableView<'a> {
    /// Its name on the command line.
    pub fn flag(self) -> Option<&'a str> {
        self.0["Flag"].as_str()
    }

    /// Its value, or null if it has none.
    pub fn value(self) -> &'a Json {
        &self.0["Value"]
    }

    /// Whether it is secret or has a secret part. Its value and default are then left out.
    pub fn is_sensitive(self) -> bool {
        self.0["Sensitive"] == true
    }
}
