//! Checks a resource's declared properties, and turns them into the manifest that is applied.

use super::answer::DRIFT_ANNOTATION;
use super::conditions::{self, READY_ANNOTATION};
use super::secret_keys::{self, KEYS_ANNOTATION};
use super::{Identity, SECRET_FIELDS, Type, field_path, is_secret, text};
use crate::failure::Failure;
use crate::kinds::{EXTRA_FIELDS, WAIT_FOR_READY};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::{Json, Path, Segment};
use formwork_secret::Redactor;
use serde_json::{Map, json};
use std::time::Duration;

/// Holds the client token of the create, so that a repeated create recognises its own object.
pub(crate) const TOKEN_ANNOTATION: &str = "formwork/create-token";
/// Records [`WAIT_FOR_READY`] on the object, because a delete is not sent any properties.
pub(super) const WAIT_ANNOTATION: &str = "formwork/wait";
/// Set by users: how long a rollout or a deletion may take.
const TIMEOUT_ANNOTATION: &str = "formwork/timeout";

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(600);
const LONGEST_TIMEOUT: Duration = Duration::from_hours(24);

/// A declaration, ready to be applied.
#[derive(Clone)]
pub(crate) struct DeclaredObject {
    /// Its namespace is empty if none is declared.
    pub(crate) identity: Identity,
    pub(crate) manifest: Json,
    /// Knows the secrets in the manifest, which the server's messages can quote.
    pub(crate) secrets: Redactor,
    /// The paths in the manifest whose live values an update keeps.
    pub(super) kept: Vec<Path>,
}

impl DeclaredObject {
    /// Checks declared properties, and builds their manifest. The values at `secret_paths` are redacted from messages.
    pub(crate) fn new(of: Type, properties: &Json, secret_paths: &[Path]) -> Result<Self, Failure> {
        if !properties["metadata"].is_object() {
            return Err(Failure::invalid("metadata", "`metadata` must be an object with a `name`"));
        }
        let mut manifest = manifest_of(of, properties);
        if let Type::BuiltIn(kind) = of {
            for (field, value) in [("apiVersion", kind.api_version), ("kind", kind.kind)] {
                if manifest.get(field).is_some_and(|declared| declared != value) {
                    let message = format!("`{field}` of a `{}` must be `{value}`", kind.type_name);
                    return Err(Failure::invalid(field, message));
                }
                manifest[field] = value.into();
            }
            // Server-side apply rejects a container port that is listed twice with the same spelling of its protocol.
            respell_repeated(&mut manifest);
        }
        let identity = Identity { of, ..Identity::from_manifest(&manifest) };
        identity.check()?;
        check_annotations(&manifest)?;
        let mut secrets = Redactor::new();
        secret_paths
            .iter()
            .filter_map(|path| path.get(properties))
            .for_each(|secret| secrets.add_json(secret));
        // The keys are recorded first, while `data` and `stringData` are still apart.
        if is_secret(&manifest) {
            manifest["metadata"]["annotations"][KEYS_ANNOTATION] = secret_keys::annotation(&manifest).into();
            encode_secret(&mut manifest, &mut secrets)?;
        }
        let mut declared = Self { identity, manifest, secrets, kept: Vec::new() };
        if properties[WAIT_FOR_READY] == false {
            declared.annotate(WAIT_ANNOTATION, "false");
        }
        Ok(declared)
    }

    pub(crate) fn annotate(&mut self, key: &str, value: &str) {
        self.manifest["metadata"]["annotations"][key] = value.into();
    }

    /// The property that a failure is about, as far as it is declared.
    pub(crate) fn path_of(of: Type, properties: &Json, failure: &Failure) -> Path {
        let path =
            field_path::find(failure.field.as_deref().unwrap_or_default(), &manifest_of(of, properties));
        // A top-level field of the manifest that is not a property is declared under `extraFields`.
        match path.segments().first() {
            Some(Segment::Key(name)) if properties.get(&**name).is_none() => {
                Path::of([EXTRA_FIELDS]).join(&path)
            }
            _ => path,
        }
    }
}

/// Properties in the shape of a manifest.
pub(crate) fn manifest_of(of: Type, properties: &Json) -> Json {
    let mut members = properties.as_object().cloned().unwrap_or_default();
    members.retain(|name, value| name != WAIT_FOR_READY && name != "formaeId" && !value.is_null());
    if matches!(of, Type::Custom)
        && let Some(Json::Object(extra)) = members.shift_remove(EXTRA_FIELDS)
    {
        for (name, value) in extra {
            members.entry(name).or_insert(value);
        }
    }
    Json::Object(members)
}

/// Rejects malformed values of the `formwork/…` annotations that users set.
fn check_annotations(manifest: &Json) -> Result<(), Failure> {
    let annotations = &manifest["metadata"]["annotations"];
    if !annotations.is_null() && !annotations.is_object() {
        return Err(Failure::invalid("metadata.annotations", "`metadata.annotations` must be an object"));
    }
    let check = |key: &str, is_valid: fn(&str) -> bool, expected: &str| match annotations.get(key) {
        Some(value) if !is_valid(text(value)) => Err(Failure::invalid(
            format!("metadata.annotations[{key}]"),
            format!("the annotation `{key}` must be {expected}"),
        )),
        _ => Ok(()),
    };
    check(
        READY_ANNOTATION,
        |value| conditions::parse(value).is_some(),
        "like `Ready` or `Synced, Degraded=False`",
    )?;
    check(DRIFT_ANNOTATION, |value| value == "all" || value == "declared", "`all` or `declared`")?;
    check(
        TIMEOUT_ANNOTATION,
        |value| duration(value).is_some(),
        "like `90s`, `15m` or `2h`, and at most `24h`",
    )
}

/// Moves a Secret's `stringData` into `data`: the server does not track `stringData`, so a removed key would stay.
/// The values are checked here because the server's complaint would quote them.
fn encode_secret(manifest: &mut Json, secrets: &mut Redactor) -> Result<(), Failure> {
    let mut data = Map::new();
    for field in SECRET_FIELDS {
        let values = match manifest.as_object_mut().and_then(|members| members.shift_remove(field)) {
            None => continue,
            Some(Json::Object(values)) => values,
            Some(_) => {
                return Err(Failure::invalid(field, format!("`{field}` must be an object of strings")));
            }
        };
        for (key, value) in values {
            let invalid = |what| {
                Failure::invalid(format!("{field}[{key}]"), format!("`{field}[\"{key}\"]` must be {what}"))
            };
            let value = value.as_str().ok_or_else(|| invalid("a string"))?;
            let bytes = if field == "data" {
                let decoded = STANDARD.decode(value.replace(['\r', '\n'], ""));
                decoded.map_err(|_| invalid("base64; use `stringData` for plain text"))?
            } else {
                value.into()
            };
            // A message may quote the value in either form. As on the server, `stringData` wins over `data`.
            let encoded = STANDARD.encode(&bytes);
            secrets.add_json(&json!([encoded, String::from_utf8_lossy(&bytes)]));
            data.insert(key, encoded.into());
        }
    }
    if !data.is_empty() {
        manifest["data"] = data.into();
    }
    Ok(())
}

/// Whether calls wait for an object's readiness and deletion.
pub(crate) fn is_awaited(object: &Json) -> bool {
    object["metadata"]["annotations"][WAIT_ANNOTATION] != "false"
}

/// How long calls wait for an object.
pub(crate) fn timeout(object: &Json) -> Duration {
    duration(text(&object["metadata"]["annotations"][TIMEOUT_ANNOTATION])).unwrap_or(DEFAULT_TIMEOUT)
}

/// Parses a timeout; `None` if it is malformed or longer than [`LONGEST_TIMEOUT`].
fn duration(text: &str) -> Option<Duration> {
    formwork_core_model::parse_duration(text).filter(|timeout| *timeout <= LONGEST_TIMEOUT)
}

/// The number of spellings of `TCP`.
pub(crate) const MAX_EQUAL_PORTS: usize = 3;

/// The places of a pod's `spec` in the built-in kinds.
const POD_SPECS: [&str; 4] =
    ["/spec", "/spec/template/spec", "/spec/jobTemplate/spec/template/spec", "/template/spec"];

/// The protocol of a port, which has a default.
///
/// Server-side apply rejects two entries with the same number and protocol. But it merges before it fills in defaults,
/// so it takes `TCP`, `""` and `null` for three protocols, and stores each as `TCP`.
pub(crate) fn protocol_of(port: &Json) -> &str {
    port["protocol"].as_str().unwrap_or("TCP")
}

/// Gives each repetition of a TCP port another spelling of its protocol.
fn respell_repeated(manifest: &mut Json) {
    for pointer in POD_SPECS {
        for field in ["containers", "initContainers"] {
            let containers = manifest.pointer_mut(&format!("{pointer}/{field}")).and_then(Json::as_array_mut);
            for container in containers.into_iter().flatten() {
                if let Some(Json::Array(ports)) = container.get_mut("ports") {
                    respell(ports);
                }
            }
        }
    }
}

/// In one container, sets the protocol of a port's second entry to `""`, and that of later ones to `null`.
fn respell(ports: &mut [Json]) {
    let mut numbers = Vec::new();
    for port in ports.iter_mut().filter(|port| protocol_of(port) == "TCP") {
        let Some(number) = port["containerPort"].as_u64() else { continue };
        match numbers.iter().filter(|earlier| **earlier == number).count() {
            0 => {}
            1 => port["protocol"] = "".into(),
            _ => port["protocol"] = Json::Null,
        }
        numbers.push(number);
    }
}
