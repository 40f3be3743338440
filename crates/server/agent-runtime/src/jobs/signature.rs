//! Signatures of webhook deliveries and of inbound trigger requests: HMAC-SHA256, in hex.

use formwork_secret::{Secret, constant_time_eq, hex};
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

/// `sha256=<HMAC of the body>`.
pub(super) const PLAIN: &str = "X-Soat-Signature";
/// `t=<unix seconds>,v1=<HMAC of "t.body">`.
pub(super) const TIMED: &str = "X-Soat-Signature-V2";
/// How far the time of a signature may be from ours, in seconds.
const TOLERANCE: u64 = 300;

fn mac(secret: &Secret<String>, parts: &[&[u8]]) -> String {
    let mut mac =
        Hmac::<Sha256>::new_from_slice(secret.expose().as_bytes()).expect("HMAC takes a key of any length");
    for part in parts {
        mac.update(part);
    }
    hex(&mac.finalize().into_bytes())
}

/// The value of [`PLAIN`].
pub(super) fn plain(secret: &Secret<String>, body: &[u8]) -> String {
    format!("sha256={}", mac(secret, &[body]))
}

/// The value of [`TIMED`].
pub(super) fn timed(secret: &Secret<String>, seconds: i64, body: &[u8]) -> String {
    format!("t={seconds},v1={}", mac(secret, &[format!("{seconds}.").as_bytes(), body]))
}

/// Whether a value of [`PLAIN`] signs a body.
pub(super) fn is_plain(secret: &Secret<String>, given: &str, body: &[u8]) -> bool {
    constant_time_eq(given.as_bytes(), plain(secret, body).as_bytes())
}

/// Whether a value of [`TIMED`] signs a body and is recent. It has one spelling only, so it can identify the request.
pub(super) fn is_timed(secret: &Secret<String>, given: &str, now_seconds: i64, body: &[u8]) -> bool {
    let seconds = given.strip_prefix("t=").and_then(|rest| rest.split_once(',')?.0.parse::<i64>().ok());
    seconds.is_some_and(|seconds| {
        seconds.abs_diff(now_seconds) <= TOLERANCE
            && constant_time_eq(given.as_bytes(), timed(secret, seconds, body).as_bytes())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digest_is_that_of_rfc_4231() {
        assert_eq!(
            plain(&Secret::new("Jefe".to_owned()), b"what do ya want for nothing?"),
            "sha256=5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"
        );
    }

    #[test]
    fn a_timed_signature_holds_for_its_body_for_five_minutes() {
        let secret = Secret::new("key".to_owned());
        let signed = timed(&secret, 1000, b"{}");
        assert_eq!(signed.replace("t=1000,v1", "sha256"), plain(&secret, b"1000.{}"));
        assert!(is_timed(&secret, &signed, 1300, b"{}") && is_timed(&secret, &signed, 700, b"{}"));
        assert!(!is_timed(&secret, &signed, 1301, b"{}"));
        assert!(!is_timed(&secret, &signed, 1000, b"{ }"));
        assert!(!is_timed(&secret, &signed.replace("t=1000", "t=01000"), 1000, b"{}"));
        assert!(!is_timed(&secret, "t=-9223372036854775808,v1=", 1000, b"{}"));
    }
}
