//! The results of running a test module.

use pkl_core::Operand;

/// The results of one module's facts and examples.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModuleResults {
    /// The module's name.
    pub module: String,
    /// The module's URI.
    pub uri: String,
    /// Why there are no results: the module isn't one of tests.
    pub error: Option<String>,
    /// The groups of `facts`, in order.
    pub facts: Vec<Group>,
    /// The groups of `examples`, in order.
    pub examples: Vec<Group>,
}

/// A group of facts or examples: one test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// The group's name.
    pub name: String,
    /// How many facts or examples were checked.
    pub asserts: usize,
    /// The failed assertions.
    pub failures: Vec<Failure>,
    /// The errors of facts or examples that could not be evaluated.
    pub errors: Vec<TestError>,
    /// The group's source location, if its examples are saved as the expected output because there was none yet.
    pub written: Option<String>,
}

/// A failed assertion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// Its kind.
    pub kind: FailureKind,
    /// Its description and location, as reports show them.
    pub text: String,
    /// The operands of a fact.
    pub values: Vec<Operand>,
}

/// The kinds of failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// A fact isn't true.
    Fact,
    /// An example differs from the expected one.
    Example,
    /// A group has more or fewer examples than expected.
    Length,
    /// A group is in only one of the actual and the expected output.
    Group,
}

/// Why a fact or example has no value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TestError {
    /// The error's message.
    pub message: String,
    /// The message with its stack trace.
    pub full: String,
}

/// How many passed and failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Count {
    /// The total.
    pub total: usize,
    /// Those that failed.
    pub failed: usize,
}

impl Group {
    /// An empty group.
    pub(crate) fn new(name: String) -> Self {
        Self { name, asserts: 0, failures: Vec::new(), errors: Vec::new(), written: None }
    }

    /// Whether everything holds.
    pub fn has_passed(&self) -> bool {
        self.failures.is_empty() && self.errors.is_empty()
    }

    /// How many of its facts or examples failed.
    pub fn failed_asserts(&self) -> usize {
        self.failures.len() + self.errors.len()
    }
}

impl ModuleResults {
    /// All groups.
    pub fn groups(&self) -> impl Iterator<Item = &Group> {
        self.facts.iter().chain(&self.examples)
    }

    /// Drops the values of failed facts, and returns whether there were any.
    pub fn drop_values(&mut self) -> bool {
        let failures = self.facts.iter_mut().flat_map(|group| &mut group.failures);
        failures.map(|failure| std::mem::take(&mut failure.values).len()).sum::<usize>() > 0
    }

    /// Whether the module or any of its groups failed.
    pub fn has_failed(&self) -> bool {
        self.error.is_some() || self.groups().any(|group| !group.has_passed())
    }

    /// The number of groups whose examples are saved as the expected output.
    pub fn written(&self) -> usize {
        self.groups().filter(|group| group.written.is_some()).count()
    }
}

impl Count {
    pub(crate) fn add(&mut self, total: usize, failed: usize) {
        self.total += total;
        self.failed += failed;
    }
}
