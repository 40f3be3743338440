//! The reserved keys with which a plugin lets a restore or a rollback undo a write that has replaced something.

/// The output with a plugin's record of what a write has replaced, such as the privileges that a role had before a grant.
///
/// It is an object without secrets, which reads and updates repeat from their prior properties. `false` says that nothing was
/// replaced. Any other value says that the plugin cannot put back what a create may have overwritten. An undo then keeps the object.
pub const REPLACED: &str = "$replaced";

/// The member of a target's configuration that marks a call of an undo, which is to put back what [`REPLACED`] records.
///
/// It has the object's last response, and is empty for a create. Only a plugin that has reported such a record gets it.
/// In a rollback, its member of this same name has the record of the state to return to, or null if that had none.
pub const UNDO: &str = "$undo";

/// The member of [`UNDO`] which tells a delete to fail if its object holds data. Only the tables of POSTGRES get it.
pub const IF_EMPTY: &str = "$ifEmpty";
