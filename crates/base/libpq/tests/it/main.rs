//! The integration tests of this crate, linked as one program.

mod like_psql;
mod open_logins;
