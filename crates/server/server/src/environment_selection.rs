//! Reads the environment that a client limits its request to.

use crate::failure::ApiFailure;
use crate::query::Query;
use axum::http::{HeaderMap, Uri};
use formwork_api::ENVIRONMENT_HEADER;
use formwork_control::{EnvironmentName, EnvironmentSelection};

/// The selection in a request's headers.
///
/// # Errors
/// It is malformed. Ignoring it would make the request cover every environment.
pub(crate) fn read(headers: &HeaderMap) -> Result<Option<EnvironmentSelection>, ApiFailure> {
    let Some(header) = headers.get(ENVIRONMENT_HEADER) else { return Ok(None) };
    let selection = header.to_str().ok().and_then(parse).ok_or_else(|| {
        ApiFailure::validation(format!(
            "The header `{ENVIRONMENT_HEADER}` must be a query such as `project=shop&environment=dev`"
        ))
    })?;
    Ok(Some(selection))
}

/// Parses the header, which has the syntax of a query string and must name a valid environment.
fn parse(header: &str) -> Option<EnvironmentSelection> {
    let uri: Uri = format!("/?{header}").parse().ok()?;
    let values = Query::parse_any(&uri).ok()?;
    let environment = values.text("environment").filter(|name| EnvironmentName::problem(name).is_none())?;
    Some(EnvironmentSelection {
        project: values.text("project").map(str::to_owned),
        environment: environment.to_owned(),
        named: values.text("named").map(str::to_owned),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_selection_needs_a_valid_environment() {
        let selection = parse("project=shop&environment=dev&named=a%2Fb").expect("valid");
        assert_eq!(selection.environment, "dev");
        assert_eq!(selection.named.as_deref(), Some("a/b"));
        for header in ["", "dev", "project=shop", "environment=-x", "environment=a&environment=b"] {
            assert_eq!(parse(header), None, "{header}");
        }
    }
}
