//! A server's certificate that is trusted without its issuer's.

use crate::servers::{roots, start};
use crate::{PATIENCE, post};
use formwork_http::{Client, Proxies, Roots, with_causes};
use formwork_test_server::Certificate;
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, Issuer, KeyPair, date_time_ymd};

/// A certificate from an unknown issuer, and its DER.
fn issued(name: &str, change: fn(&mut CertificateParams)) -> (Certificate, Vec<u8>) {
    let mut authority = CertificateParams::default();
    let key = KeyPair::generate().unwrap();
    authority.distinguished_name.push(DnType::CommonName, "unknown");
    let mut own = CertificateParams::new([name.to_owned()]).unwrap();
    change(&mut own);
    let signed = own.signed_by(&key, &Issuer::new(authority, KeyPair::generate().unwrap())).unwrap();
    (Certificate::from_pem(&signed.pem(), &key.serialize_pem()), signed.der().to_vec())
}

async fn is_accepted(certificate: &Certificate, roots: Roots) -> bool {
    let server = start(Some(certificate));
    let client = Client::new(Proxies::default(), roots);
    let error = post(&client, server.url(), PATIENCE).await.err().map(|error| with_causes(&error));
    assert!(error.as_ref().is_none_or(|message| message.contains("certificate")), "{error:?}");
    error.is_none()
}

#[tokio::test]
async fn only_a_kubeconfig_can_trust_it() {
    let (certificate, own) = issued("localhost", |_| {});
    let (_, other) = issued("localhost", |_| {});
    assert!(is_accepted(&certificate, Roots::of_kubeconfig(&[own])).await);
    assert!(!is_accepted(&certificate, Roots::of_kubeconfig(&[other])).await);
    assert!(!is_accepted(&certificate, roots(&certificate)).await);
}

#[tokio::test]
async fn its_name_its_validity_and_its_purpose_are_checked() {
    for (certificate, own) in [
        issued("other.invalid", |_| {}),
        issued("localhost", |params| params.not_after = date_time_ymd(2001, 1, 1)),
        issued("localhost", |params| params.not_before = date_time_ymd(3000, 1, 1)),
        issued("localhost", |params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth]),
    ] {
        assert!(!is_accepted(&certificate, Roots::of_kubeconfig(&[own])).await, "{}", certificate.pem());
    }
}
