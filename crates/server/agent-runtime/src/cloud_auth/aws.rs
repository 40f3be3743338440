//! AWS Signature Version 4. No I/O.

use super::{failed, optional_secret, secret};
use crate::Result;
use crate::egress::Outbound;
use aws_credential_types::Credentials;
use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SignableBody, SignableRequest, SigningSettings,
    UriPathNormalizationMode,
};
use aws_sigv4::sign::v4::SigningParams;
use formwork_model::{Secret, Timestamp};
use formwork_secret::Redactor;
use serde::Deserialize;
use std::time::{Duration, SystemTime};

/// The headers that signing sets.
const SIGNATURE_HEADERS: [&str; 3] = ["authorization", "x-amz-date", "x-amz-security-token"];

/// An access key, spelled as in a tool, in AWS's JavaScript SDK or in the output of AWS's CLI.
#[derive(Debug, Deserialize)]
pub struct AwsKeys {
    #[serde(alias = "accessKeyId", alias = "AccessKeyId", deserialize_with = "secret")]
    access_key_id: Secret<String>,
    #[serde(alias = "secretAccessKey", alias = "SecretAccessKey", deserialize_with = "secret")]
    secret_access_key: Secret<String>,
    #[serde(default, alias = "sessionToken", alias = "SessionToken", deserialize_with = "optional_secret")]
    session_token: Option<Secret<String>>,
}

/// Signs a request whose URL, headers and body are final. Adds the keys to `secrets`.
pub fn sign(
    mut request: Outbound,
    keys: &AwsKeys,
    region: &str,
    service: &str,
    now: Timestamp,
    secrets: &mut Redactor,
) -> Result<Outbound> {
    let AwsKeys { access_key_id, secret_access_key, session_token } = keys;
    for key in [access_key_id, secret_access_key].into_iter().chain(session_token) {
        secrets.add(key);
    }
    let text = |key: &Secret<String>| key.expose().trim().to_owned();
    let token = session_token.as_ref().map(text);
    let identity =
        Credentials::new(text(access_key_id), text(secret_access_key), token, None, "deployed").into();
    let mut settings = SigningSettings::default();
    // S3 signs the path as it is sent: encoded once, and not normalised.
    if matches!(service, "s3" | "s3-outposts" | "s3-object-lambda") {
        settings.percent_encoding_mode = PercentEncodingMode::Single;
        settings.uri_path_normalization_mode = UriPathNormalizationMode::Disabled;
    }
    // S3 and OpenSearch Serverless require the header `x-amz-content-sha256`.
    if service.starts_with("s3") || service == "aoss" {
        settings.payload_checksum_kind = PayloadChecksumKind::XAmzSha256;
    }
    let cannot =
        |error: &dyn std::error::Error| failed(format!("The request cannot be signed for AWS: {error}"));
    let time = SystemTime::UNIX_EPOCH + Duration::from_millis(now.since(Timestamp(0)));
    let params = SigningParams::builder().identity(&identity).region(region).name(service);
    let params = params.time(time).settings(settings).build().map_err(|error| cannot(&error))?.into();
    for name in SIGNATURE_HEADERS {
        request.headers.remove(name);
    }
    // Only what AWS demands is signed: a proxy may change the rest.
    let headers = request.headers.iter().filter_map(|(name, value)| {
        let is_signed =
            matches!(name.as_str(), "host" | "content-type") || name.as_str().starts_with("x-amz-");
        if is_signed { Some((name.as_str(), value.to_str().ok()?)) } else { None }
    });
    let method = request.method.as_str();
    let body = SignableBody::Bytes(&request.body);
    let signable = SignableRequest::new(method, request.url.as_str(), headers, body);
    let signed = signable.and_then(|signable| aws_sigv4::http_request::sign(signable, &params));
    let (instructions, _) = signed.map_err(|error| cannot(&error))?.into_parts();
    instructions.headers().try_fold(request, |request, (name, value)| request.header(name, value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_http::{Method, Url};
    use serde_json::json;

    /// `get-vanilla-query-order-key-case` of AWS's test suite.
    #[test]
    fn the_signature_is_that_of_aws() {
        let keys = json!({ "accessKeyId": "AKIDEXAMPLE", "secretAccessKey": "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY" });
        let keys = AwsKeys::deserialize(&keys).expect("keys");
        let url = Url::parse("https://example.amazonaws.com/?Param2=value2&Param1=value1").expect("a URL");
        let request = Outbound::new(Method::GET, url).header("authorization", "stale").expect("a header");
        let now = Timestamp(1_440_938_160_000);
        let mut secrets = Redactor::new();
        let signed = sign(request, &keys, "us-east-1", "service", now, &mut secrets).expect("signed");
        assert_eq!(
            signed.headers["authorization"],
            "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, \
             SignedHeaders=host;x-amz-date, Signature=b97d918cfa904a5beff61c982a1b6f458b799221646efd99d3219ec94cdf2500"
        );
        assert_eq!(secrets.redact("AKIDEXAMPLE"), "(secret)");
    }
}
