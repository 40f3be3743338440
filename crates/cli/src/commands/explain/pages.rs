//! The page that `formwork explain` prints for each error code, compiled in from `crates/cli/explain`.

macro_rules! pages {
    ($(
        $(#[$doc:meta])*
        $variant:ident = $name:literal $(status $status:literal)? $(refines $broader:ident)? $(page_suffix $suffix:literal)?;
    )+) => {
        /// The page of a code that `with_error_codes!` lists.
        pub(crate) fn page(code: &str) -> Option<&'static str> {
            match code {
                $($name => Some(include_str!(concat!(
                    env!("CARGO_MANIFEST_DIR"), "/explain/", $name, $($suffix,)? ".md"
                ))),)+
                _ => None,
            }
        }
    };
}

formwork_core_model::with_error_codes!(pages);

macro_rules! provider_pages {
    ($($name:literal)+) => {
        /// The page of a code that providers report.
        pub(crate) fn provider_page(code: &str) -> Option<&'static str> {
            match code {
                $($name => Some(include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/explain/", $name, ".md"))),)+
                _ => None,
            }
        }
    };
}

provider_pages! {
    "NOT_FOUND"
    "ALREADY_EXISTS"
    "INVALID_REQUEST"
    "ACCESS_DENIED"
    "THROTTLING"
    "SERVICE_UNAVAILABLE"
    "INTERNAL_FAILURE"
    "NOT_STABILIZED"
    "NOT_READY"
}
