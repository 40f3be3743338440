//! The cookies of browsers. Each holds a secret of ours, and never a provider's token.

use crate::failure::ApiFailure;
use axum::http::{HeaderMap, HeaderValue, Method, header};
use axum::response::Response;
use formwork_control::{Control, Principal, PublicUrl};
use formwork_core_model::ErrorCode;
use formwork_secret::Secret;

/// The most bytes of a cookie's value.
const MOST_BYTES: usize = 128;

/// A cookie that scripts cannot read, and that other sites can send only by linking to a page.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cookie {
    name: &'static str,
    seconds: u32,
}

/// The token of a login.
pub(crate) const LOGIN: Cookie = Cookie { name: "formwork_login", seconds: 12 * 60 * 60 };
/// Binds unfinished sign-ins to the browser that began them.
pub(crate) const SIGN_IN: Cookie = Cookie { name: "formwork_sign_in", seconds: 10 * 60 };
/// Lets a person who has just signed in confirm the code of a CLI.
pub(crate) const ACTIVATION: Cookie = Cookie { name: "formwork_activation", seconds: 10 * 60 };

impl Cookie {
    /// The cookie's name, with the prefix `__Host-` where possible, which stops a neighbouring host from setting it.
    /// The prefix needs TLS and the path `/`.
    fn full_name(self, site: &PublicUrl) -> String {
        let prefix = if site.is_https() && site.prefix().is_empty() { "__Host-" } else { "" };
        format!("{prefix}{}", self.name)
    }

    /// Its value, if a request has exactly one that is well formed.
    pub(crate) fn read(self, site: &PublicUrl, headers: &HeaderMap) -> Option<Secret<String>> {
        let start = format!("{}=", self.full_name(site));
        // Other cookies of the host may hold any bytes.
        let pairs = headers
            .get_all(header::COOKIE)
            .iter()
            .flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        let mut values = pairs.filter_map(|pair| pair.trim_ascii().strip_prefix(start.as_bytes()));
        let value = values.next()?;
        if values.next().is_some() {
            return None;
        }
        let is_ours = (1..=MOST_BYTES).contains(&value.len())
            && value.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'_');
        is_ours.then(|| Secret::new(String::from_utf8_lossy(value).into_owned()))
    }

    /// Makes a response set it, or delete it.
    pub(crate) fn set(
        self,
        site: &PublicUrl,
        value: Option<&Secret<String>>,
        mut response: Response,
    ) -> Response {
        let (value, seconds) = value.map_or(("", 0), |value| (value.expose(), self.seconds));
        let secure = if site.is_https() { "; Secure" } else { "" };
        let name = self.full_name(site);
        let path = site.prefix();
        let text = format!("{name}={value}; Path={path}/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
        if let Ok(mut cookie) = HeaderValue::try_from(text) {
            cookie.set_sensitive(true);
            response.headers_mut().append(header::SET_COOKIE, cookie);
        }
        response
    }
}

/// Refuses a write that a page of another origin may have made the browser send.
pub(crate) fn check_same_origin(site: &PublicUrl, headers: &HeaderMap) -> Result<(), ApiFailure> {
    if headers.get(header::ORIGIN).is_some_and(|origin| origin == site.origin()) {
        return Ok(());
    }
    let message = format!("A write with a cookie must come from a page of {}.", site.origin());
    Err(ApiFailure::new(ErrorCode::Forbidden, message))
}

/// The person whose login a request has in its cookie; `None` without that cookie.
///
/// # Errors
/// The login has ended, the cookie holds another kind of credential, or a write comes from another origin.
pub(crate) async fn person(
    control: &Control,
    site: &PublicUrl,
    method: &Method,
    headers: &HeaderMap,
) -> Result<Option<Principal>, ApiFailure> {
    let Some(token) = LOGIN.read(site, headers) else { return Ok(None) };
    let principal = control.authentication.authenticate(&token).await?;
    if principal.via.login_id.is_none() || principal.via.is_job {
        return Err(ApiFailure::new(ErrorCode::Unauthorized, "The cookie must hold the login of a person."));
    }
    // A browser sends the cookie by itself, so a write needs protection against cross-site request forgery.
    if !method.is_safe() {
        check_same_origin(site, headers)?;
    }
    Ok(Some(principal))
}

/// Ends the login in a request's cookie, unless it has ended already.
///
/// # Errors
/// The request comes from another origin.
pub(crate) async fn end_login(
    control: &Control,
    site: &PublicUrl,
    headers: &HeaderMap,
) -> Result<(), ApiFailure> {
    check_same_origin(site, headers)?;
    match person(control, site, &Method::POST, headers).await {
        Ok(Some(person)) => Ok(control.logins.delete(&person, "current").await?),
        Err(failure) if !failure.is_unauthorized() => Err(failure),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(url: &str) -> PublicUrl {
        PublicUrl::parse(url).expect("valid")
    }

    #[test]
    fn a_cookie_is_as_confined_as_the_address_allows() {
        let set = |url| {
            let response = LOGIN.set(&site(url), Some(&Secret::new("a".to_owned())), Response::default());
            response.headers()[header::SET_COOKIE].to_str().expect("text").to_owned()
        };
        let rest = "Max-Age=43200; HttpOnly; SameSite=Lax";
        assert_eq!(set("http://127.0.0.1:5047"), format!("formwork_login=a; Path=/; {rest}"));
        assert_eq!(set("https://a.example"), format!("__Host-formwork_login=a; Path=/; {rest}; Secure"));
        assert_eq!(set("https://a.example/infra"), format!("formwork_login=a; Path=/infra/; {rest}; Secure"));
    }

    #[test]
    fn only_one_well_formed_value_is_read() {
        let read = |text: &str| {
            let value = HeaderValue::from_bytes(text.as_bytes()).expect("a header");
            let headers = HeaderMap::from_iter([(header::COOKIE, value)]);
            LOGIN.read(&site("https://a.example"), &headers).map(Secret::into_exposed)
        };
        assert_eq!(read("city=Zürich; __Host-formwork_login=a_1; b=c").as_deref(), Some("a_1"));
        for refused in [
            "formwork_login=a",
            "__Host-formwork_login=a.b",
            "__Host-formwork_login=a; __Host-formwork_login=b",
        ] {
            assert_eq!(read(refused), None, "{refused}");
        }
    }
}
