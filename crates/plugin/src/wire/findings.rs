//! The findings of an opinion, in the metadata of the response to `PlanChange`. A field of the response's message would
//! break the Rust code that constructs it.

use super::pb;
use crate::{Finding, FindingCode};
use prost::Message as _;
use std::collections::BTreeSet;
use tonic::metadata::{BinaryMetadataValue, MetadataMap};

/// The name of the metadata.
pub const NAME: &str = "formwork-findings-bin";

/// The longest subject that is sent, in bytes, since gRPC limits the size of metadata.
const LONGEST_SUBJECT: usize = 1024;

/// Adds the first finding of each code to the metadata of a response.
pub fn write(findings: &[Finding], metadata: &mut MetadataMap) {
    let mut codes = BTreeSet::new();
    let mut list = pb::FindingList::default();
    for finding in findings {
        if codes.insert(finding.code) {
            // A shortened subject could end in a part of a secret, which the host would not recognise.
            let subject = finding.subject.clone().filter(|subject| subject.len() <= LONGEST_SUBJECT);
            list.findings.push(pb::Finding { code: finding.code.as_str().to_owned(), subject });
        }
    }
    if !list.findings.is_empty() {
        metadata.insert_bin(NAME, BinaryMetadataValue::from_bytes(&list.encode_to_vec()));
    }
}

/// The findings with known codes in the metadata of a response; `None` if they cannot be decoded.
pub fn read(metadata: &MetadataMap) -> Option<Vec<Finding>> {
    let Some(value) = metadata.get_bin(NAME) else { return Some(Vec::new()) };
    let list = pb::FindingList::decode(value.to_bytes().ok()?).ok()?;
    let mut findings = Vec::new();
    for finding in list.findings {
        if let Some(code) = FindingCode::parse(&finding.code) {
            findings.push(Finding { code, subject: finding.subject });
        }
    }
    Some(findings)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn received(findings: &[Finding]) -> Vec<Finding> {
        let mut metadata = MetadataMap::new();
        write(findings, &mut metadata);
        read(&metadata).expect("valid metadata")
    }

    fn decoded(bytes: &[u8]) -> Option<Vec<Finding>> {
        let mut metadata = MetadataMap::new();
        metadata.insert_bin(NAME, BinaryMetadataValue::from_bytes(bytes));
        read(&metadata)
    }

    #[test]
    fn findings_survive_the_wire() {
        let findings = [
            Finding::new(FindingCode::CheckoutDiffers).about("größe.txt"),
            Finding::new(FindingCode::StateElsewhere),
        ];
        assert_eq!(received(&findings), findings);
        assert!(received(&[]).is_empty());
    }

    #[test]
    fn many_long_findings_are_reduced_to_their_code() {
        let bare = Finding::new(FindingCode::CheckoutDiffers);
        let many = vec![bare.clone().about("x".repeat(LONGEST_SUBJECT + 1)); 200];
        assert_eq!(received(&many), [bare]);
    }

    #[test]
    fn an_unknown_code_is_ignored() {
        let list =
            pb::FindingList { findings: vec![pb::Finding { code: "newer".to_owned(), subject: None }] };
        assert_eq!(decoded(&list.encode_to_vec()), Some(Vec::new()));
    }

    #[test]
    fn damaged_findings_do_not_count_as_none() {
        assert_eq!(decoded(&[0xff]), None);
    }
}
