//! Looks for the object of a create, which a provider may overwrite without saying so.
//!
//! The protocol does not say which creates do that. An identity that consists of declared properties is always looked up.
//! `type_facts` lists the other types that are known to, with the way to find their objects. A [`Setting`] is
//! recognised by its shape. Any other create has a name of its own, or gets an id, and so fails or makes a new object.

use super::Bridge;
use crate::calls::{Planned, ProviderSession};
use crate::local_files;
use crate::naming::TypeKind;
use crate::object::{ImportKey, Object};
use crate::object_names::{FILENAME, usual_type};
use crate::type_facts::{ExistenceProbe, FACTS, SettingLookup};
use crate::value::changes::alike;
use crate::value::properties::View;
use crate::value::{Value, state_json};
use formwork_model::{Json, Secret};
use formwork_plugin::{CallContext, DataRequest, EXISTED, REPLACED};
use std::io::ErrorKind;

/// The attribute in which a grant lists its privileges.
const PRIVILEGES: &str = "privileges";
/// The block in which a resource lists the entries of a key-value store.
const ENTRIES: &str = "key";
/// The value with which an entry is read, since the declared one may not be known yet.
const UNREAD: &str = "(unread)";

/// The result of a [`Lookup`].
#[derive(Clone)]
pub(super) enum Found {
    /// No object. If an import has shown that, the same id or identity finds what a failed create leaves.
    Nothing { absent: Option<Json> },
    /// The lookup has failed, as for a caller who may not read, or the name is not known yet.
    Unknown,
    /// An object that the create is meant to write: it still has its default, or the declaration says to overwrite it.
    Expected,
    /// A grant, an attachment or a file in the checkout that is as declared.
    Equal,
    /// Any other object. It has no `import_id` if its type cannot be imported.
    Other { import_id: Option<String>, state: Value },
}

const NOTHING: Found = Found::Nothing { absent: None };

/// The way to find the object of one create.
pub(super) enum Lookup {
    Probe(&'static ExistenceProbe),
    Identity(Json),
    Setting(Setting),
}

impl Lookup {
    /// `None` if the create makes a new object, or fails by itself.
    pub(super) fn from_config(session: &ProviderSession, config: &Value) -> Option<Self> {
        let identity = declared_identity(session, config).filter(|_| !Setting::is_read(session));
        match (ExistenceProbe::from_config(&session.kind.name, config), identity) {
            (Some(ExistenceProbe::Import(_) | ExistenceProbe::LikelyId) | None, Some(identity)) => {
                Some(Self::Identity(identity))
            }
            (Some(probe), _) => Some(Self::Probe(probe)),
            (None, None) => Setting::from_config(session, config).map(Self::Setting),
        }
    }

    /// A text that is equal for the creates of one object at one target, whatever they write.
    pub(super) fn name(&self, session: &ProviderSession, planned: &Planned) -> String {
        let config = &planned.config;
        let text = |name| config.get(name).as_str();
        let name = match self {
            Self::Identity(identity) => Some(identity.to_string()),
            Self::Setting(setting) => Some(setting.0.clone()),
            Self::Probe(ExistenceProbe::File) => text(FILENAME).map(str::to_owned),
            Self::Probe(ExistenceProbe::DataSource(_)) => text("name").map(str::to_owned),
            Self::Probe(ExistenceProbe::Import(template)) => import_id(planned, template),
            Self::Probe(ExistenceProbe::LikelyId) => likely_id(config),
            Self::Probe(ExistenceProbe::Read | ExistenceProbe::Privileges) => {
                Some(config.children().filter_map(Value::as_str).collect::<Vec<_>>().join("\n"))
            }
            Self::Probe(ExistenceProbe::Entries) => {
                let paths = config.get(ENTRIES).children().filter_map(|entry| entry.get("path").as_str());
                Some(paths.collect::<Vec<_>>().join("\n"))
            }
        };
        format!("{} {}", usual_type(&session.kind.name), in_region(name.unwrap_or_default(), config))
    }

    /// Whether its answer was about the object that the create has returned.
    pub(super) fn was_about(&self, created: &Object, config: &Value) -> bool {
        !matches!(self, Self::Probe(ExistenceProbe::LikelyId))
            || likely_id(config).as_deref() == created.state.get("id").as_str()
    }
}

impl ExistenceProbe {
    /// The probe for a create that is known to overwrite. DNS merges a new record into the set that has its name.
    pub(super) fn from_config(provider_type: &str, config: &Value) -> Option<&'static Self> {
        let takeovers = &FACTS.takeovers;
        let listed =
            takeovers.for_type(provider_type).or_else(|| takeovers.for_type(&usual_type(provider_type)));
        listed.and_then(|takeover| takeover.probe.as_ref()).or(dns_zone(config).map(|_| &Self::LikelyId))
    }
}

/// The id of a parent, if a create may be that of one of its settings, such as a queue's policy. A parent has each setting once,
/// so the create overwrites it.
pub(super) struct Setting(String);

impl Setting {
    /// Finds the parent in a required attribute. A type that shares a list with others removes only its own elements.
    pub(super) fn from_config(session: &ProviderSession, config: &Value) -> Option<Self> {
        if FACTS.shared_lists.has(&session.kind.name) {
            return None;
        }
        let mut attributes = session.kind.schema.block.attributes.iter();
        let (name, _) = attributes.find(|(name, attribute)| {
            attribute.required && !attribute.is_secret() && names_parent(&session.kind.name, name)
        })?;
        config.get(name).as_str().map(|parent| Self(parent.to_owned()))
    }

    /// Whether a type's setting is found by a read, since its import may fail even with an identity.
    fn is_read(session: &ProviderSession) -> bool {
        FACTS
            .settings
            .for_type(&session.kind.name)
            .is_some_and(|fact| matches!(fact.lookup, SettingLookup::Read))
    }

    pub(super) fn parent(&self) -> &str {
        &self.0
    }

    /// Asks for the parent's present value; `None` if that cannot be found out.
    async fn find(&self, session: &mut ProviderSession, planned: &Planned) -> Option<Found> {
        let id = in_region(self.0.clone(), &planned.config);
        let found = match FACTS.settings.for_type(&session.kind.name)?.lookup {
            SettingLookup::Import => match session.import(ImportKey::Id(id.clone())).await {
                Ok(found) => found,
                Err(failure) => return is_of_other_form(&failure.to_string()).then_some(NOTHING),
            },
            SettingLookup::Read => session.read(&self.without_value(planned)).await.ok()?,
        };
        // The type may be no setting. The import has then found one of many objects that is called like the parent.
        let is_named_otherwise = |found: &Object| {
            settable(session, &found.state)
                .any(|(name, value)| value.as_str() == Some(&self.0) && planned.config.get(name) != value)
        };
        let found =
            found.filter(|found| has_content(session, &found.state, &id) && !is_named_otherwise(found));
        Some(found.map_or(NOTHING, |found| judge(session, planned, found, Some(id))))
    }

    /// The state with which to read it: its id and its region.
    fn without_value(&self, planned: &Planned) -> Object {
        let mut state = planned.object.state.map_members(|_, _| Value::Null);
        set(&mut state, "id", Value::text(&self.0));
        set(&mut state, "region", planned.object.state.get("region").clone().without_unknowns());
        Object { state, ..Object::default() }
    }

    /// Whether a created object has the id of its parent. Any other is one of many, and no setting.
    pub(super) fn is_id_of(&self, created: &Object) -> bool {
        created.state.get("id").as_str() == Some(self.0.as_str())
    }
}

/// Whether a failed import says that a type's ids have another form than its parent's, so that it is no setting.
fn is_of_other_form(error: &str) -> bool {
    error.to_lowercase().contains("unexpected format")
}

/// Whether an attribute names the object that its type is called after, as `queue_url` does in `aws_sqs_queue_policy`.
fn names_parent(provider_type: &str, attribute: &str) -> bool {
    let Some((parent, own)) = provider_type.rsplit_once('_') else { return false };
    let words: Vec<&str> = attribute.split('_').collect();
    let is_of_parent = parent.split('_').skip(1).any(|word| words.contains(&word));
    attribute == "arn" || is_of_parent && !words.contains(&own)
}

impl Bridge {
    /// Looks for the object of a planned create.
    pub(super) async fn look(
        &self,
        lookup: &Lookup,
        session: &ProviderSession,
        planned: &Planned,
        target_config: &Secret<Json>,
    ) -> Found {
        let config = &planned.config;
        // An import looks only in the provider's own namespace.
        let is_elsewhere = !config.get("namespace").is_null() && FACTS.namespaced.has(&session.kind.name);
        if is_elsewhere || !["region", "zone", "path"].iter().all(|name| config.get(name).is_known()) {
            return Found::Unknown;
        }
        // A session of its own, so that the lookup's warnings are not shown.
        let session = &mut session.clone();
        let found = match lookup {
            Lookup::Identity(identity) => find_by_identity(session, planned, identity).await,
            Lookup::Setting(setting) => setting.find(session, planned).await,
            Lookup::Probe(ExistenceProbe::File) => find_file(session, config),
            Lookup::Probe(ExistenceProbe::Read) => find_by_read(session, planned).await,
            Lookup::Probe(ExistenceProbe::Privileges) => find_privileges(session, planned).await,
            Lookup::Probe(ExistenceProbe::Entries) => find_entries(session, planned).await,
            Lookup::Probe(ExistenceProbe::DataSource(argument)) => {
                self.find_by_data_source(&session.kind.name, argument, config, target_config).await
            }
            Lookup::Probe(ExistenceProbe::Import(template)) => match import_id(planned, template) {
                Some(id) => find_by_id(session, planned, id).await,
                None => without_name(config),
            },
            Lookup::Probe(ExistenceProbe::LikelyId) => find_by_likely_id(session, planned).await,
        };
        found.unwrap_or(Found::Unknown)
    }

    /// `None` if the data source fails for another reason than a missing object.
    async fn find_by_data_source(
        &self,
        provider_type: &str,
        argument: &str,
        config: &Value,
        target_config: &Secret<Json>,
    ) -> Option<Found> {
        let entry = self.0.installed.provider_entry(TypeKind::DataSource, provider_type)?;
        let Some(name) = config.get("name").as_str() else { return without_name(config) };
        let mut arguments = serde_json::json!({ argument: name });
        if let Some(region) = config.get("region").as_str() {
            arguments["region"] = region.into();
        }
        let type_name = entry.names.type_name.as_str().into();
        let request = DataRequest::new(type_name, target_config.clone(), Secret::new(arguments));
        match self.read_data_source(&request).await {
            Ok(found) => {
                // The id of a cluster is its ARN, but it is imported by its name.
                let id =
                    found.properties.expose()["id"].as_str().filter(|_| argument == "name").unwrap_or(name);
                Some(Found::Other { import_id: Some(in_region(id.to_owned(), config)), state: Value::Null })
            }
            Err(failure) => FACTS.says_missing(provider_type, &failure.to_string()).then_some(NOTHING),
        }
    }
}

// Each of the following functions returns `None` if it cannot tell.

/// The result for a declaration without a name: its provider generates one, unless the name is only not known yet.
fn without_name(config: &Value) -> Option<Found> {
    config.is_known().then_some(NOTHING)
}

async fn find_by_identity(
    session: &mut ProviderSession,
    planned: &Planned,
    identity: &Json,
) -> Option<Found> {
    let mut parts = identity.as_object()?.clone();
    if !parts.keys().all(|name| planned.config.get(name).is_known()) {
        return None;
    }
    let Some(found) = session.import(ImportKey::Identity(identity.clone())).await.ok()? else {
        return Some(Found::Nothing { absent: Some(identity.clone()) });
    };
    let setting = Setting::from_config(session, &planned.config);
    parts.retain(|_, part| !part.is_null());
    let is_setting = setting.as_ref().is_some_and(|setting| setting.is_id_of(&found));
    let id = match found.state.get("id").as_str() {
        Some(id) if parts.values().all(|part| part == id) => id.to_owned(),
        _ => Json::Object(parts).to_string(),
    };
    if is_setting && !has_content(session, &found.state, &id) {
        return Some(NOTHING);
    }
    Some(judge(session, planned, found, Some(id)))
}

async fn find_by_id(session: &mut ProviderSession, planned: &Planned, id: String) -> Option<Found> {
    Some(match session.import(ImportKey::Id(id.clone())).await.ok()? {
        Some(found) => judge(session, planned, found, Some(id)),
        None => Found::Nothing { absent: Some(id.into()) },
    })
}

async fn find_by_likely_id(session: &mut ProviderSession, planned: &Planned) -> Option<Found> {
    let id = likely_id(&planned.config)?;
    let found = session.import(ImportKey::Id(id.clone())).await.ok()?;
    // Some providers answer for a missing object with empty values.
    let found = found.filter(|found| {
        has_content(session, &found.state, &id) || !has_content(session, &planned.config, &id)
    });
    Some(found.map_or(NOTHING, |found| judge(session, planned, found, Some(id))))
}

async fn find_by_read(session: &mut ProviderSession, planned: &Planned) -> Option<Found> {
    let Some(found) = session.read(&declared_object(planned)?).await.ok()? else { return Some(NOTHING) };
    let import_id = found.state.get("id").as_str().filter(|_| !FACTS.grants.has(&session.kind.name));
    let import_id = import_id.map(str::to_owned);
    Some(judge(session, planned, found, import_id))
}

async fn find_privileges(session: &mut ProviderSession, planned: &Planned) -> Option<Found> {
    // A read returns the first privileges that differ from those which it is given. So one read shows whether there are
    // any, and another whether all of the grant's objects have the declared ones.
    let declared = declared_object(planned)?;
    let mut without = declared.clone();
    set(&mut without.state, PRIVILEGES, Value::Null);
    if session.read(&without).await.ok()?.is_none_or(|found| found.state.get(PRIVILEGES).is_zero()) {
        return Some(NOTHING);
    }
    let found = session.read(&declared).await.ok()??;
    Some(judge(session, planned, found, None))
}

async fn find_entries(session: &mut ProviderSession, planned: &Planned) -> Option<Found> {
    let mut entries = Vec::new();
    for entry in planned.object.state.get(ENTRIES).children() {
        entry.get("path").as_str()?;
        let mut entry = entry.clone().without_unknowns();
        set(&mut entry, "value", Value::text(UNREAD));
        entries.push(entry);
    }
    let mut state = planned.object.state.clone().without_unknowns();
    set(&mut state, "id", Value::text(UNREAD));
    set(&mut state, ENTRIES, Value::set(entries));
    let found = session.read(&Object { state, ..Object::default() }).await.ok()??;
    let mut values = found.state.get(ENTRIES).children().filter_map(|entry| entry.get("value").as_str());
    let is_set = values.any(|value| !["", UNREAD].contains(&value));
    Some(if is_set { Found::Other { import_id: None, state: Value::Null } } else { NOTHING })
}

fn find_file(session: &ProviderSession, config: &Value) -> Option<Found> {
    let filename = config.get(FILENAME).as_str()?;
    match session.directory.join(filename).symlink_metadata() {
        Ok(_) if local_files::is_checked_out_as(&session.directory, filename, config) => Some(Found::Equal),
        Ok(_) => Some(Found::Other { import_id: None, state: Value::Null }),
        Err(error) => {
            matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory).then_some(NOTHING)
        }
    }
}

/// Classifies an object that a lookup has found.
fn judge(session: &ProviderSession, planned: &Planned, found: Object, import_id: Option<String>) -> Found {
    let provider_type = &session.kind.name;
    let is_as_declared = || {
        let mut declared = settable(session, &planned.config).filter(|(_, value)| !value.is_null());
        declared.all(|(name, value)| alike(value, found.state.get(name)))
    };
    let says_to_overwrite = FACTS
        .overwriting_arguments
        .for_type(provider_type)
        .is_some_and(|fact| fact.attributes.iter().any(|name| !planned.config.get(name).is_zero()));
    if says_to_overwrite
        || FACTS.is_initial(provider_type, &session.properties(&found, View::Unredacted).json)
    {
        Found::Expected
    } else if FACTS.grants.has(provider_type) && is_as_declared() {
        Found::Equal
    } else {
        Found::Other { import_id: import_id.map(|id| session.secrets.redact(&id)), state: found.state }
    }
}

/// The identity that a created object will have, if the configuration states all that an import requires.
fn declared_identity(session: &ProviderSession, config: &Value) -> Option<Json> {
    let schema = session.kind.schema.identity.as_ref()?;
    let mut required = schema.attributes.iter().filter(|(_, part)| part.required_for_import).peekable();
    required.peek()?;
    if required.any(|(name, _)| config.get(name).is_zero()) {
        return None;
    }
    let members = schema.attributes.keys().map(|name| (name.clone(), config.get(name).clone()));
    Some(state_json::encode(&Value::Map(members.collect()), &schema.value_type()))
}

/// The id that an object has if its provider names it as most do: by its path, its name or its domain name.
fn likely_id(config: &Value) -> Option<String> {
    let name = config.get("path").as_str().or(config.get("name").as_str());
    match (name, dns_zone(config)) {
        (Some(name), Some(zone)) => Some(format!("{name}.{zone}")),
        (name, zone) => name.or(zone).map(str::to_owned),
    }
}

/// The zone of a DNS record. Unlike a zone of a cloud, it ends with a dot.
fn dns_zone(config: &Value) -> Option<&str> {
    config.get("zone").as_str().filter(|zone| zone.ends_with('.'))
}

/// The members of an object that a declaration chooses. A provider fills in the id and the region in any case.
fn settable<'a>(
    session: &'a ProviderSession,
    object: &'a Value,
) -> impl Iterator<Item = (&'a String, &'a Value)> {
    object.members().filter(|(name, _)| {
        let attribute = session.kind.schema.block.attributes.get(*name);
        !["id", "region", "timeouts"].contains(&name.as_str())
            && attribute.is_none_or(|attribute| attribute.required || attribute.optional)
    })
}

/// Whether an object has a value beyond those in its id.
fn has_content(session: &ProviderSession, object: &Value, id: &str) -> bool {
    settable(session, object).any(|(_, value)| !is_blank(value, id))
}

fn is_blank(value: &Value, id: &str) -> bool {
    match value.plain() {
        Value::String(text) => id.contains(text),
        Value::List(_) | Value::Set(_) | Value::Map(_) => value.children().all(|child| is_blank(child, id)),
        other => other.is_zero(),
    }
}

/// The state with which to read the object of a planned create; `None` if a declared value is not known.
fn declared_object(planned: &Planned) -> Option<Object> {
    let mut state = planned.object.state.clone().without_unknowns();
    // A provider does not read an object that has no id.
    set(&mut state, "id", Value::text(planned.object.state.get("name").as_str().unwrap_or("unknown")));
    planned.config.is_known().then(|| Object { state, ..Object::default() })
}

fn set(object: &mut Value, name: &str, value: Value) {
    if let Value::Map(members) = object {
        members.insert(name.to_owned(), value);
    }
}

/// The id by which the object of a planned create is imported; `None` if a part of it is not known.
fn import_id(planned: &Planned, template: &str) -> Option<String> {
    let mut parts = template.split('{');
    let mut id = parts.next()?.to_owned();
    for part in parts {
        let (name, rest) = part.split_once('}')?;
        // The plan has the provider's defaults.
        id += planned.config.get(name).as_str().or(planned.object.state.get(name).as_str())?;
        id += rest;
    }
    Some(in_region(id, &planned.config))
}

/// An id as an import takes it, with the region that the resource declares.
fn in_region(id: String, config: &Value) -> String {
    match config.get("region").as_str() {
        Some(region) => format!("{id}@{region}"),
        None => id,
    }
}

/// Adds the output that tells the host of a takeover to an object's properties.
pub(super) fn with_takeover(mut properties: Json, object: &Object) -> Json {
    if object.notes.taken_over_in.is_some() {
        properties[EXISTED] = true.into();
        if object.notes.was_as_declared {
            properties[REPLACED] = false.into();
        }
    } else if object.notes.maybe_taken_over_in.is_some() {
        properties[EXISTED] = "unknown".into();
    } else if object.notes.may_have_replaced {
        properties[REPLACED] = "unknown".into();
    }
    properties
}

/// Names the step that a call belongs to. A delete in the step of a create is its rollback.
pub(super) fn step_of(context: &CallContext) -> Option<String> {
    Some(format!("{}/{}", context.operation.as_ref()?, context.step?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(members: &[(&str, &str)]) -> Value {
        Value::Map(members.iter().map(|(name, text)| ((*name).to_owned(), Value::text(text))).collect())
    }

    #[test]
    fn a_lookup_by_a_likely_id_counts_only_if_the_create_returns_that_id() {
        let record = texts(&[("name", "www"), ("zone", "example.test.")]);
        let probe = Lookup::Probe(ExistenceProbe::from_config("dns_a_record_set", &record).expect("a probe"));
        let created = |id| Object { state: texts(&[("id", id)]), ..Object::default() };
        assert!(probe.was_about(&created("www.example.test."), &record));
        assert!(!probe.was_about(&created("4711"), &record));
        assert_eq!(
            ExistenceProbe::from_config("cloud_disk", &texts(&[("name", "www"), ("zone", "west-1a")])),
            None
        );
    }

    #[test]
    fn an_import_with_nothing_but_its_name_has_found_no_object() {
        let policy = |text| texts(&[("name", "app"), ("policy", text)]);
        assert!(is_blank(&policy(""), "app"));
        assert!(!is_blank(&policy("old"), "app"));
    }

    #[test]
    fn only_an_attribute_that_is_called_after_another_type_names_a_parent() {
        assert!(names_parent("aws_sqs_queue_policy", "queue_url"));
        assert!(names_parent("aws_s3_bucket_notification", "bucket"));
        assert!(names_parent("aws_sns_topic_policy", "arn"));
        assert!(!names_parent("aws_s3_bucket", "bucket"));
        assert!(!names_parent("aws_lambda_function", "function_name"));
        assert!(!names_parent("aws_elasticache_replication_group", "replication_group_id"));
    }

    #[test]
    fn only_an_id_of_another_form_rules_out_an_earlier_value_of_a_setting() {
        let association = "azurerm_subnet_network_security_group_association";
        assert!(names_parent(association, "subnet_id") && !FACTS.settings.has(association));
        assert!(!is_of_other_form("AccessDenied: not authorized"));
        assert!(is_of_other_form("Unexpected format of ID (sg-1)"));
    }

    #[test]
    fn only_a_type_whose_create_may_take_over_an_object_is_probed() {
        let probe_of = |provider_type| ExistenceProbe::from_config(provider_type, &Value::Null);
        assert_eq!(probe_of("local_sensitive_file"), Some(&ExistenceProbe::File));
        assert_eq!(probe_of("aws_s3_bucket_object"), probe_of("aws_s3_object"));
        for provider_type in ["mysql_grant", "google_project_iam_member", "aws_iam_policy_attachment"] {
            assert_eq!(probe_of(provider_type), Some(&ExistenceProbe::LikelyId), "{provider_type}");
        }
        for provider_type in ["aws_iam_policy", "aws_instance", "random_id"] {
            assert_eq!(probe_of(provider_type), None, "{provider_type}");
        }
    }
}
