//! Formae: their properties and variable files, their evaluation, and their plans.

mod absorb;
pub mod all;
mod dummy_values;
mod earlier_file;
mod host;
mod imports;
mod json_file;
mod load;
mod neighbours;
mod own_package;
mod plan;
mod properties;
mod shared_variables;
mod unchecked;
mod unset;
mod var_errors;
mod var_files;
mod var_formats;
mod var_readings;
mod var_syntax;

pub use absorb::{Absorber, conceal_parameters, conceal_secrets, evaluate_edited};
pub use dummy_values::{DummyValueCheck, check_with_dummy_values};
pub use earlier_file::EarlierFile;
pub use host::{FormaHost, expression};
pub use json_file::{DECLARING, is_json};
pub use load::{Evaluated, FormaInput, check_versions, evaluate, load};
pub use neighbours::{AppliedStack, Neighbours};
pub use plan::{live_drift, plan, request};
pub use properties::{Parameter, parameters, parameters_or_syntax_error};
pub use unchecked::{Checked, check};
pub use unset::{NOT_CHECKED, check_without_values, may_depend_on_values};
pub use var_files::Variables;
pub use var_formats::values_for_root;
pub use var_syntax::is_transient;
