//! The relying party of OpenID Connect: discovery, the authorisation code flow, and checking tokens.
//!
//! **Architecture invariant:** only `party` makes requests or keeps state. The other modules are pure: they are given
//! the time and the random values. Nothing here knows of users, rules or the store.
//!
//! **Architecture invariant:** no error and no log line contains a token, a code or a client secret.

mod address;
mod discovery;
mod flow;
mod keys;
mod party;
#[cfg(test)]
mod tests;
mod token;

pub use address::{PublicUrl, is_acceptable_issuer};
pub use flow::{Attempt, Registration};
pub use party::{OidcError, Redeemed, RelyingParty};
pub use token::{Refusal, TokenClaims, Unverified};
