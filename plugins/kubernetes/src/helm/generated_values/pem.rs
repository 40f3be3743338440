//! Reads the certificates and keys that a chart has generated.

use super::pattern::Pattern;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode as _, Tag, TagNumber, Tagged as _};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

const NAMES: [Tag; 2] = [Tag::Utf8String, Tag::PrintableString];
const ISSUER_KEY_ID: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(0) };
const HOST: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(2) };
const ADDRESS: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(7) };
/// The fewest bytes of a public key.
const SHORTEST_KEY: usize = 32;
/// The most levels of values that are read.
const MAX_DEPTH: usize = 16;

/// The arguments with which a certificate is generated.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct CertificateSubject {
    name: String,
    addresses: Vec<String>,
    hosts: Vec<String>,
    days: i64,
}

impl CertificateSubject {
    /// Whether a text is one certificate with these names and this lifetime.
    pub(super) fn matches_certificate(&self, text: &str) -> bool {
        let blocks = blocks(text);
        let [certificate] = blocks.as_slice() else { return false };
        let values = values(certificate);
        let tagged = |tags: &[Tag]| -> Vec<&[u8]> {
            values.iter().copied().filter(|value| tags.contains(&value.tag())).map(AnyRef::value).collect()
        };
        let days: Vec<i64> = values.iter().copied().filter_map(day).collect();
        let addresses = self.addresses.iter().filter_map(|address| match address.parse().ok()? {
            IpAddr::V4(address) => Some(address.octets().to_vec()),
            IpAddr::V6(address) => Some(address.octets().to_vec()),
        });
        // The issuer's name comes first.
        (self.name.is_empty() || tagged(&NAMES).last() == Some(&self.name.as_bytes()))
            && tagged(&[HOST]).into_iter().eq(self.hosts.iter().map(String::as_bytes))
            && tagged(&[ADDRESS]).into_iter().map(<[u8]>::to_vec).eq(addresses)
            && matches!(days.as_slice(), [start, end] if end - start == self.days)
    }
}

/// The keys that the certificates and private keys in a text are about.
#[derive(Default)]
pub(crate) struct Keys {
    /// Their public keys, and the ids of those that can sign.
    own: BTreeSet<Vec<u8>>,
    /// The ids of the keys that have signed them.
    pub(super) issuers: BTreeSet<Vec<u8>>,
}

impl Keys {
    /// Those in the generated parts of a value.
    pub(crate) fn from_pattern(pattern: &Pattern, value: &str) -> Self {
        let mut keys = Self::default();
        keys.add(&pattern.distinctive_parts(value).concat());
        keys
    }

    /// The ids of those of the other keys that have signed these.
    pub(crate) fn issuers_among(&self, other: &Self) -> BTreeSet<Vec<u8>> {
        &self.issuers & &other.own
    }

    /// Records the public keys, key ids and issuers' key ids of every PEM block in a text.
    pub(crate) fn add(&mut self, text: &str) {
        for block in blocks(text) {
            for value in values(&block) {
                match (value.tag(), value.value()) {
                    (Tag::Integer | Tag::BitString, key) if key.len() >= SHORTEST_KEY => {
                        self.own.insert(key.to_vec())
                    }
                    // A key's id is a string of 20 octets inside another string.
                    (Tag::OctetString, [0x04, 20, id @ ..]) if id.len() == 20 => self.own.insert(id.to_vec()),
                    (tag, id) if tag == ISSUER_KEY_ID => self.issuers.insert(id.to_vec()),
                    _ => false,
                };
            }
        }
    }

    /// Whether these have one of the other keys, or are signed by one.
    pub(super) fn depend_on(&self, other: &Self) -> bool {
        !self.own.is_disjoint(&other.own) || !self.issuers.is_disjoint(&other.own)
    }
}

/// The bytes of each block of PEM in a text, which may be indented or have its line feeds escaped.
fn blocks(text: &str) -> Vec<Vec<u8>> {
    let decoded = |block: &str| {
        let mut body = block.split("-----").nth(1)?.replace("\\n", "");
        body.retain(|letter| !letter.is_whitespace());
        STANDARD.decode(body).ok()
    };
    text.split("-----BEGIN").skip(1).filter_map(decoded).collect()
}

/// The primitive values in DER, in order. Extensions and public keys hold further DER in a string.
fn values(bytes: &[u8]) -> Vec<AnyRef<'_>> {
    let mut found = Vec::new();
    add_values(bytes, 0, &mut found);
    found
}

/// Appends the primitive values in `bytes` to `found`, descending at most [`MAX_DEPTH`] levels.
fn add_values<'d>(mut bytes: &'d [u8], depth: usize, found: &mut Vec<AnyRef<'d>>) {
    if depth >= MAX_DEPTH {
        return;
    }
    while let Ok((value, rest)) = AnyRef::from_der_partial(bytes) {
        bytes = rest;
        let tag = value.tag();
        let inner =
            if tag == Tag::BitString { value.value().get(1..).unwrap_or_default() } else { value.value() };
        let holds_der = matches!(tag, Tag::BitString | Tag::OctetString)
            && AnyRef::from_der(inner).is_ok_and(|held| held.tag() == Tag::Sequence);
        if tag.is_constructed() || holds_der {
            add_values(inner, depth + 1, found);
        } else {
            found.push(value);
        }
    }
}

/// The day of a time, counted from the epoch. Returns `None` for any other value.
fn day(value: AnyRef<'_>) -> Option<i64> {
    let time = match value.tag() {
        Tag::UtcTime => value.decode_as::<UtcTime>().ok()?.to_unix_duration(),
        _ => value.decode_as::<GeneralizedTime>().ok()?.to_unix_duration(),
    };
    (time.as_secs() / 86_400).try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// From Helm's `genCAWithKey "ca" 30`.
    const ISSUER: &str = "-----BEGIN CERTIFICATE-----
MIIBeTCCASCgAwIBAgIRAKiuItqblwcn6dBlZ+gpjdUwCgYIKoZIzj0EAwIwDTEL
MAkGA1UEAxMCY2EwHhcNMjYxMjMwMDgwMDQ5WhcNMjcwMTI5MDgwMDQ5WjANMQsw
CQYDVQQDEwJjYTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABAbl/Sh873TVVGgo
e/+cxrbHQatNMgAdAka2AhxdbMjTI4EYoKbgO8IU+q4fi2GYaH9m8Wox8UjAYbjy
KLMfyoCjYTBfMA4GA1UdDwEB/wQEAwICpDAdBgNVHSUEFjAUBggrBgEFBQcDAQYI
KwYBBQUHAwIwDwYDVR0TAQH/BAUwAwEB/zAdBgNVHQ4EFgQU9MolK/jIgMZmjBVG
c8HfWCRZxMswCgYIKoZIzj0EAwIDRwAwRAIgYWHBg2t6cv+9sw/FnOVtJjXZkpFR
0Ziq6ExzbLhF1BwCIAFbVKFcG20IonnS7po/TbXF2QR78ejkr2y7vd0HO2F+
-----END CERTIFICATE-----";
    /// From `genSignedCertWithKey "web" (list "10.0.0.1") (list "a.test" "b.test") 20`, with that issuer.
    const SIGNED: &str = "-----BEGIN CERTIFICATE-----
MIIBmzCCAUKgAwIBAgIRAOAlCT/af4pBcVp2zIEzowswCgYIKoZIzj0EAwIwDTEL
MAkGA1UEAxMCY2EwHhcNMjYxMjMwMDgwMDQ5WhcNMjcwMTE5MDgwMDQ5WjAOMQww
CgYDVQQDEwN3ZWIwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQsuqPFAYqYMLpy
Bx9E5lVhwg/8tXhq+dIThe5t4v8FqNo39Wg78XvAa9nfv+Fcmw/yB2a1oWVwPvl+
h5+2ir9+o4GBMH8wDgYDVR0PAQH/BAQDAgWgMB0GA1UdJQQWMBQGCCsGAQUFBwMB
BggrBgEFBQcDAjAMBgNVHRMBAf8EAjAAMB8GA1UdIwQYMBaAFPTKJSv4yIDGZowV
RnPB31gkWcTLMB8GA1UdEQQYMBaCBmEudGVzdIIGYi50ZXN0hwQKAAABMAoGCCqG
SM49BAMCA0cAMEQCIAKcXbmbbvgCJuEPsgk8/W0w2o4PAyoIYJyXTnXD5wdvAiAK
E3SUU8X9gAwy/VB3NdeB32Mn2+qTGA7jVqRq0jANtA==
-----END CERTIFICATE-----";

    #[test]
    fn a_certificate_shows_the_arguments_that_made_it() {
        let has = |member: &str, value: serde_json::Value| {
            let mut subject =
                json!({"name": "web", "addresses": ["10.0.0.1"], "hosts": ["a.test", "b.test"], "days": 20});
            subject[member] = value;
            CertificateSubject::deserialize(subject)
                .unwrap()
                .matches_certificate(&SIGNED.replace('\n', "\\n"))
        };
        assert!(has("days", json!(20)));
        assert!(!has("days", json!(21)) && !has("name", json!("ca")));
        assert!(!has("hosts", json!(["a.test"])) && !has("addresses", json!([])));
    }

    #[test]
    fn a_certificate_depends_on_its_issuer() {
        let [issuer, signed] = [ISSUER, SIGNED].map(|text| {
            let mut keys = Keys::default();
            keys.add(text);
            keys
        });
        assert!(signed.depend_on(&issuer) && !issuer.depend_on(&signed));
    }
}
