//! The parts of an X.509 certificate (RFC 5280) that libpq's rules need and the TLS library does not expose.

use jiff::civil::DateTime;
use jiff::tz::Offset;
use sha2::{Digest as _, Sha256, Sha384, Sha512};

const INTEGER: u8 = 0x02;
const BITS: u8 = 0x03;
const OID: u8 = 0x06;
const UTC_TIME: u8 = 0x17;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const VERSION: u8 = 0xa0;
const COMMON_NAME: &[u8] = &[0x55, 0x04, 0x03];
/// The identifiers of signatures without their last number.
const RSA_WITH: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01];
const ECDSA_WITH: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03];

pub(super) struct Certificate<'d> {
    whole: &'d [u8],
    /// The bytes that the signature covers.
    pub(super) signed: &'d [u8],
    pub(super) algorithm: &'d [u8],
    pub(super) signature: &'d [u8],
    pub(super) issuer: &'d [u8],
    validity: &'d [u8],
    subject: &'d [u8],
}

impl<'d> Certificate<'d> {
    /// Splits a DER certificate into its fields. `None` if it is malformed.
    pub(super) fn parse(whole: &'d [u8]) -> Option<Self> {
        let contents = Der(whole).expect(SEQUENCE)?;
        let mut outer = Der(contents);
        let mut fields = Der(outer.expect(SEQUENCE)?);
        let signed = &contents[..contents.len() - outer.0.len()];
        let algorithm = outer.expect(SEQUENCE)?;
        let signature = outer.expect(BITS)?.strip_prefix(&[0])?;
        // Skip the version, which version 1 omits, and the serial number. The signed copy of the algorithm must be the
        // same.
        if fields.0.first() == Some(&VERSION) {
            fields.element()?;
        }
        fields.expect(INTEGER)?;
        fields.expect(SEQUENCE).filter(|inner| *inner == algorithm)?;
        let issuer = fields.expect(SEQUENCE)?;
        let validity = fields.expect(SEQUENCE)?;
        let subject = fields.expect(SEQUENCE)?;
        Some(Self { whole, signed, algorithm, signature, issuer, validity, subject })
    }

    /// From when and until when it is valid, in seconds since the epoch.
    pub(super) fn validity(&self) -> Option<(i64, i64)> {
        let mut times = Der(self.validity);
        let mut next = || {
            let (tag, text) = times.element()?;
            let text = str::from_utf8(text).ok()?;
            let century = match tag {
                UTC_TIME if text < "50" => "20",
                UTC_TIME => "19",
                _ => "",
            };
            let time = DateTime::strptime("%Y%m%d%H%M%SZ", format!("{century}{text}")).ok()?;
            // Only the last hours of the year 9999, which mean "never", are out of range.
            Some(Offset::UTC.to_timestamp(time).map_or(i64::MAX, jiff::Timestamp::as_second))
        };
        Some((next()?, next()?))
    }

    /// Whether the first common name of its subject matches a host.
    pub(super) fn has_common_name(&self, host: &str) -> bool {
        let mut names = Der(self.subject);
        let found = std::iter::from_fn(|| names.expect(SET)).find_map(|set| {
            let mut attribute = Der(Der(set).expect(SEQUENCE)?);
            attribute.expect(OID).filter(|oid| *oid == COMMON_NAME)?;
            str::from_utf8(attribute.element()?.1).ok()
        });
        found.is_some_and(|name| matches_host(name, host))
    }

    /// The `tls-server-end-point` channel binding of RFC 5929; `None` if the signature names no hash.
    pub(super) fn end_point_digest(&self) -> Option<Vec<u8>> {
        match Der(self.algorithm).expect(OID)?.split_last()? {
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

/// Elements in DER, one after the other.
struct Der<'d>(&'d [u8]);

impl<'d> Der<'d> {
    /// Reads the next element, and returns its tag and its contents.
    fn element(&mut self) -> Option<(u8, &'d [u8])> {
        let (&[tag, first], rest) = self.0.split_first_chunk()?;
        let (length, rest) = match first {
            0..=0x7f => (usize::from(first), rest),
            0x81..=0x83 => {
                let (digits, rest) = rest.split_at_checked(usize::from(first - 0x80))?;
                (digits.iter().fold(0, |length, digit| length * 256 + usize::from(*digit)), rest)
            }
            _ => return None,
        };
        let (contents, rest) = rest.split_at_checked(length)?;
        self.0 = rest;
        Some((tag, contents))
    }

    /// Reads the next element, and returns its contents if it has the wanted tag.
    fn expect(&mut self, wanted: u8) -> Option<&'d [u8]> {
        self.element().and_then(|(tag, contents)| (tag == wanted).then_some(contents))
    }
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
    fn a_certificate_is_read_and_no_truncation_of_it_is() {
        let mut parameters = rcgen::CertificateParams::default();
        parameters.distinguished_name.push(rcgen::DnType::CommonName, "db");
        parameters.not_before = rcgen::date_time_ymd(1999, 1, 1);
        parameters.not_after = rcgen::date_time_ymd(2100, 1, 1);
        let made = parameters.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
        let der: &[u8] = made.der();
        let certificate = Certificate::parse(der).unwrap();
        assert_eq!(certificate.validity(), Some((915_148_800, 4_102_444_800)));
        assert!(certificate.has_common_name("DB") && !certificate.has_common_name("db2"));
        assert_eq!(certificate.end_point_digest(), Some(Sha256::digest(der).to_vec()));
        assert!((0..der.len()).all(|end| Certificate::parse(&der[..end]).is_none()));
    }
}
