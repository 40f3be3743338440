//! The parts of an X.509 certificate (RFC 5280) that libpq's rules need and the TLS library does not expose.

use der::asn1::{AnyRef, BitStringRef, GeneralizedTime, UtcTime};
use der::{Decode as _, Encode as _, Tag, Tagged as _};
use sha2::{Digest as _, Sha256, Sha384, Sha512};

const COMMON_NAME: &[u8] = &[0x55, 0x04, 0x03];
/// The identifiers of signatures without their last number.
const RSA_WITH: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01];
const ECDSA_WITH: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03];

pub(super) struct Certificate<'d> {
    whole: &'d [u8],
    /// The bytes that the signature covers.
    pub(super) signed: Vec<u8>,
    pub(super) algorithm: &'d [u8],
    pub(super) signature: &'d [u8],
    pub(super) issuer: &'d [u8],
    validity: AnyRef<'d>,
    subject: AnyRef<'d>,
}

impl<'d> Certificate<'d> {
    /// Splits a DER certificate into its fields. `None` if it is malformed.
    pub(super) fn parse(whole: &'d [u8]) -> Option<Self> {
        let [signed, algorithm, signature] = members(AnyRef::from_der(whole).ok()?)?[..] else { return None };
        let mut fields = members(signed)?;
        // Version 1 omits these optional fields, among them the version.
        fields.retain(|field| !field.tag().is_context_specific());
        let [_serial, signed_algorithm, issuer, validity, subject, ..] = fields[..] else { return None };
        if signed_algorithm != algorithm {
            return None;
        }
        Some(Self {
            whole,
            signed: signed.to_der().ok()?,
            algorithm: algorithm.value(),
            signature: signature.decode_as::<BitStringRef<'_>>().ok()?.as_bytes()?,
            issuer: issuer.value(),
            validity,
            subject,
        })
    }

    /// From when and until when it is valid, in seconds since the epoch. An earlier time counts as the epoch.
    pub(super) fn validity(&self) -> Option<(u64, u64)> {
        let seconds = |time: AnyRef<'_>| match (time.tag(), time.value()) {
            // `der` rejects years before 1970. Go writes the year 1 for a start that was not set.
            (Tag::UtcTime, [b'5' | b'6', ..]) => Some(0),
            (Tag::GeneralizedTime, text) if text < b"1970".as_slice() => Some(0),
            (Tag::UtcTime, _) => Some(time.decode_as::<UtcTime>().ok()?.to_unix_duration().as_secs()),
            _ => Some(time.decode_as::<GeneralizedTime>().ok()?.to_unix_duration().as_secs()),
        };
        let [from, until] = members(self.validity)?[..] else { return None };
        Some((seconds(from)?, seconds(until)?))
    }

    /// Whether the first common name of its subject matches a host.
    pub(super) fn has_common_name(&self, host: &str) -> bool {
        let found = members(self.subject).into_iter().flatten().find_map(|set| {
            let (attribute, _) = AnyRef::from_der_partial(set.value()).ok()?;
            match members(attribute)?[..] {
                [kind, name] if kind.value() == COMMON_NAME => str::from_utf8(name.value()).ok(),
                _ => None,
            }
        });
        found.is_some_and(|name| matches_host(name, host))
    }

    /// The `tls-server-end-point` channel binding of RFC 5929; `None` if the signature names no hash.
    pub(super) fn end_point_digest(&self) -> Option<Vec<u8>> {
        let (identifier, _) = AnyRef::from_der_partial(self.algorithm).ok()?;
        match identifier.value().split_last()? {
            // MD5 and SHA-1 are replaced by SHA-256.
            (4 | 5 | 11, RSA_WITH) | (2, ECDSA_WITH) => Some(Sha256::digest(self.whole).to_vec()),
            (12, RSA_WITH) | (3, ECDSA_WITH) => Some(Sha384::digest(self.whole).to_vec()),
            (13, RSA_WITH) | (4, ECDSA_WITH) => Some(Sha512::digest(self.whole).to_vec()),
            _ => None,
        }
    }
}

/// Whether a certificate's name matches a host. A leading `*` matches one label.
fn matches_host(name: &str, host: &str) -> bool {
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((label, rest))) => !label.is_empty() && domain.eq_ignore_ascii_case(rest),
        _ => name.eq_ignore_ascii_case(host),
    }
}

/// The members of a sequence.
fn members(sequence: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    sequence.decode_as::<Vec<AnyRef<'_>>>().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_stands_for_one_label() {
        let hosts = ["db.Example.com", "example.com", "a.db.example.com", ".example.com"];
        assert_eq!(hosts.map(|host| matches_host("*.example.com", host)), [true, false, false, false]);
    }

    #[test]
    fn a_certificate_may_be_valid_from_before_1970() {
        for year in [1, 1950, 1969] {
            let mut parameters = rcgen::CertificateParams::default();
            parameters.not_before = rcgen::date_time_ymd(year, 1, 1);
            parameters.not_after = rcgen::date_time_ymd(2100, 1, 1);
            let made = parameters.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
            let validity = Certificate::parse(made.der()).unwrap().validity();
            assert_eq!(validity, Some((0, 4_102_444_800)), "{year}");
        }
    }

    #[test]
    fn a_certificate_is_read_and_no_truncation_of_it_is() {
        let mut parameters = rcgen::CertificateParams::default();
        parameters.distinguished_name.push(rcgen::DnType::CommonName, "db");
        parameters.not_before = rcgen::date_time_ymd(1999, 1, 1);
        parameters.not_after = rcgen::date_time_ymd(2100, 1, 1);
        let made = parameters
            .self_signed(&rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
            .unwrap();
        let der: &[u8] = made.der();
        let certificate = Certificate::parse(der).unwrap();
        assert_eq!(certificate.validity(), Some((915_148_800, 4_102_444_800)));
        assert!(certificate.has_common_name("DB") && !certificate.has_common_name("db2"));
        assert_eq!(certificate.end_point_digest(), Some(Sha256::digest(der).to_vec()));
        assert!((0..der.len()).all(|end| Certificate::parse(&der[..end]).is_none()));
    }
}
