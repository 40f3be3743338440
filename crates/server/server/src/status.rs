//! The HTTP status of each error code.

use axum::http::StatusCode;
use formwork_core_model::ErrorCode;

/// The HTTP status that an error of this code has.
pub fn status_of(code: ErrorCode) -> StatusCode {
    StatusCode::from_u16(code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_has_its_status() {
        let errors = ErrorCode::ALL.iter().filter_map(|code| ErrorCode::parse_error(code.as_str()));
        let lines: Vec<_> = errors.map(|code| format!("{} {code}", status_of(code).as_u16())).collect();
        insta::assert_snapshot!(lines.join("\n"));
    }
}
