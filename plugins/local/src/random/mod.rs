//! Random values, which are generated once by the system's generator and then stored.

mod id;
mod password;

pub(crate) use id::IdGenerator;
pub(crate) use password::PasswordGenerator;
