//! The constant defaults of the properties of LOCAL and POSTGRES.

use formwork_core_model::Json;

const CERTIFICATE: &str = "LOCAL::TLS::SelfSignedCert";
const DATABASE: &str = "POSTGRES::Server::Database";
const ROLE: &str = "POSTGRES::Server::Role";

/// The value that a property has in every object which does not declare it, if that is a constant. Such a property is left
/// alone while it is omitted, and returns to this value when a forma drops it.
pub(crate) fn constant_default(type_name: &str, property: &str) -> Option<Json> {
    Some(match (type_name, property) {
        ("LOCAL::FS::Directory", "mode") => "0755".into(),
        ("LOCAL::FS::File", "mode") => "0644".into(),
        (CERTIFICATE, "renewBeforeHours") => 0.into(),
        (CERTIFICATE, "isCa") | (DATABASE, "isTemplate") => false.into(),
        (ROLE, "inherit") | (DATABASE, "allowConnections") => true.into(),
        (ROLE | DATABASE, "connectionLimit") => (-1).into(),
        (ROLE, "validUntil") => "infinity".into(),
        ("POSTGRES::Database::Publication", "publish") => {
            vec!["insert", "update", "delete", "truncate"].into()
        }
        _ => return None,
    })
}
