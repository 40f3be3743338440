//! Secrets in formae: in outputs, in the settings of targets and in imported objects, and the rotation of generated
//! values.

pub(super) mod import_secrets;
pub(super) mod rotate;
pub(super) mod secret_outputs;
pub(super) mod secret_settings;
