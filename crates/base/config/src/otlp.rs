//! Where traces are sent, from OpenTelemetry's standard variables.

use crate::{ConfigError, Environment, name};
use formwork_secret::Secret;
use std::path::PathBuf;
use std::time::Duration;

/// The collector of traces. The OpenTelemetry SDK reads the headers, the sampler and the resource by itself.
#[derive(Clone, Debug)]
pub struct Otlp {
    /// The whole URL; its query may hold a key.
    pub endpoint: Secret<String>,
    /// Whether the collector speaks gRPC there, and not OTLP/HTTP.
    pub is_grpc: bool,
    /// The file of the certificate authorities to trust for it.
    pub certificate: Option<PathBuf>,
    /// The time limit of an export, if one is set.
    pub timeout: Option<Duration>,
}

impl Otlp {
    /// Reads the collector's settings. `None` if no endpoint is set, or traces are turned off. There is no default
    /// endpoint.
    ///
    /// # Errors
    /// A variable cannot be used.
    pub fn from_environment(environment: &Environment) -> Result<Option<Self>, ConfigError> {
        let is = |text: &str, word: &str| text.trim().eq_ignore_ascii_case(word);
        let is_off = environment.text(name::OTEL_SDK_DISABLED)?.is_some_and(|value| is(value, "true"))
            || environment
                .text(name::OTEL_TRACES_EXPORTER)?
                .is_some_and(|list| !list.split(',').any(|exporter| is(exporter, "otlp")));
        let whole = environment.text(name::OTLP_TRACES_ENDPOINT)?;
        let base = environment.text(name::OTLP_ENDPOINT)?;
        if is_off {
            return Ok(None);
        }
        let Some(url) = whole.or(base) else { return Ok(None) };
        // Each general variable has a counterpart for traces alone, which takes precedence.
        let setting = |of_traces: &'static str, general: &'static str| {
            let name = if environment.is_set(of_traces) { of_traces } else { general };
            environment.text(name).map(|value| value.map(|value| (name, value)))
        };
        let invalid = |(name, value): (&'static str, &str), expected| ConfigError::InvalidVariable {
            name,
            value: value.to_owned(),
            expected,
        };
        let protocol = setting("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", name::OTLP_PROTOCOL)?;
        // An OTLP/HTTP collector accepts both encodings, so `http/json` gets Protobuf too.
        let is_known =
            |value: &str| ["http/protobuf", "http/json", "grpc"].iter().any(|known| is(value, known));
        if let Some(other) = protocol.filter(|(_, value)| !is_known(value)) {
            return Err(invalid(other, "`http/protobuf`, `http/json` or `grpc`"));
        }
        let is_grpc = protocol.is_some_and(|(_, value)| is(value, "grpc"));
        // Only the general endpoint over HTTP is a base URL, to which the route for traces is added.
        let endpoint = if is_grpc || whole.is_some() {
            url.to_owned()
        } else {
            format!("{}/v1/traces", url.trim_end_matches('/'))
        };
        let timeout = setting("OTEL_EXPORTER_OTLP_TRACES_TIMEOUT", name::OTLP_TIMEOUT)?.map(|found| {
            let millis = found.1.parse::<u32>().map_err(|_| invalid(found, "a number of milliseconds"))?;
            Ok::<_, ConfigError>(Duration::from_millis(millis.into()))
        });
        let certificate = setting("OTEL_EXPORTER_OTLP_TRACES_CERTIFICATE", name::OTLP_CERTIFICATE)?;
        Ok(Some(Self {
            endpoint: Secret::new(endpoint),
            is_grpc,
            certificate: certificate.map(|(_, path)| path.into()),
            timeout: timeout.transpose()?.filter(|timeout| !timeout.is_zero()),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(pairs: &[(&'static str, &'static str)]) -> String {
        match Otlp::from_environment(&pairs.iter().copied().collect()) {
            Ok(Some(otlp)) => otlp.endpoint.expose().clone(),
            Ok(None) => "off".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn traces_are_sent_only_to_an_endpoint_that_is_set() {
        let base = (name::OTLP_ENDPOINT, "http://c/otel/");
        assert_eq!(outcome(&[]), "off");
        assert_eq!(outcome(&[(name::OTEL_TRACES_EXPORTER, "otlp"), (name::OTLP_PROTOCOL, "grpc")]), "off");
        assert_eq!(outcome(&[base]), "http://c/otel/v1/traces");
        assert_eq!(outcome(&[base, (name::OTLP_TRACES_ENDPOINT, "http://t/x")]), "http://t/x");
        assert_eq!(outcome(&[base, (name::OTEL_SDK_DISABLED, "TRUE")]), "off");
        assert_eq!(outcome(&[base, (name::OTEL_TRACES_EXPORTER, "none")]), "off");
    }

    #[test]
    fn the_setting_for_traces_overrides_the_general_one() {
        let base = (name::OTLP_ENDPOINT, "http://c");
        let unknown = (name::OTLP_PROTOCOL, "thrift");
        assert_eq!(
            outcome(&[base, unknown]),
            "`OTEL_EXPORTER_OTLP_PROTOCOL` is `thrift`, but must be `http/protobuf`, `http/json` or `grpc`"
        );
        let own = ("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "http/protobuf");
        assert_eq!(outcome(&[base, unknown, own]), "http://c/v1/traces");
    }

    #[test]
    fn the_endpoint_of_a_collector_for_grpc_is_used_as_it_is() {
        let base = (name::OTLP_ENDPOINT, "http://c:4317");
        assert_eq!(outcome(&[base, (name::OTLP_PROTOCOL, "grpc")]), "http://c:4317");
        assert_eq!(outcome(&[base, (name::OTLP_PROTOCOL, "http/json")]), "http://c:4317/v1/traces");
    }
}
