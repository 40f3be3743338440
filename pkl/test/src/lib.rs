//! Runs test modules of the Pkl language and reports on them.
//!
//! A test module has facts, which must be true, and examples, which are compared with a file of expected output.
//! Nothing here touches a file: [`run`] is given that text, and returns the texts to write.

pub mod junit;
pub mod report;
mod results;
mod run;

pub use results::{Count, Failure, FailureKind, Group, ModuleResults, TestError};
pub use run::{EditExamples, Expected, RunError, Tested, run};
