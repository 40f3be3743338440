//! The login of an OVHcloud cluster: the credentials in the kubeconfig that the cloud's API hands out.

use super::target::{text, unusable};
use crate::failure::{Cause, Failure};
use formwork_core_model::{Json, Secret};
use formwork_http::header::{HeaderName, HeaderValue};
use formwork_http::{Client, Limits, Method, Proxies, Request, Roots, parse_url, with_causes};
use kube::config::Kubeconfig;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;
use sha1::{Digest as _, Sha1};
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// Each region's name, the host of its API, and that of its OAuth service.
const REGIONS: [(&str, &str, &str); 3] = [
    ("ovh-eu", "eu.api.ovh.com", "www.ovh.com"),
    ("ovh-ca", "ca.api.ovh.com", "ca.ovh.com"),
    ("ovh-us", "api.us.ovhcloud.com", "us.ovhcloud.com"),
];

/// The API's path for the kubeconfig of a target's cluster.
pub(super) fn path(auth: &Json) -> Result<String, Failure> {
    let id = |key: &str| {
        let id =
            text(auth, key)?.filter(|id| id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-'));
        id.ok_or_else(|| unusable(format!("the target needs an `Auth.{key}` of letters, digits and `-`")))
    };
    Ok(format!("/cloud/project/{}/kube/{}/kubeconfig", id("ServiceName")?, id("ClusterId")?))
}

/// Fetches the kubeconfig's user from the API, with the OVHcloud account that this process's environment configures.
pub(super) async fn user(path: &str) -> Result<Secret<Json>, Failure> {
    let variable = |name: &str| std::env::var(name).ok();
    let places = [
        (Some("/etc".to_owned()), "ovh.conf"),
        (variable("HOME"), ".ovh.conf"),
        (variable("PWD"), "ovh.conf"),
    ];
    let read = |(directory, name): (Option<String>, &str)| {
        std::fs::read_to_string(Path::new(&directory?).join(name)).ok()
    };
    let files = Secret::new(places.into_iter().filter_map(read).collect::<Vec<_>>().join("\n"));
    let client = Client::new(Proxies::from_variables(variable).except_loopback(), Roots::default());
    Account { client, files, variable }.user(path).await
}

/// An account, with the settings that OVHcloud's own libraries read.
struct Account {
    client: Client,
    /// The text of all `ovh.conf` files. A later value wins.
    files: Secret<String>,
    variable: fn(&str) -> Option<String>,
}

type Headers = Vec<(&'static str, String)>;

impl Account {
    /// The variable `OVH_KEY`, or else the key in a section of the files.
    fn setting(&self, section: &str, key: &str) -> Option<String> {
        let mut current = "";
        let mut found = None;
        for line in self.files.expose().lines().map(str::trim) {
            if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
                current = name;
            } else if current == section
                && let Some((name, value)) = line.split_once('=')
                && name.trim() == key
            {
                found = Some(value.trim().trim_matches('"').to_owned());
            }
        }
        (self.variable)(&format!("OVH_{}", key.to_ascii_uppercase()))
            .filter(|value| !value.is_empty())
            .or(found)
    }

    /// Requests the kubeconfig at `path`, and returns the credentials of its first user.
    async fn user(&self, path: &str) -> Result<Secret<Json>, Failure> {
        let endpoint = self.setting("default", "endpoint").unwrap_or_else(|| "ovh-eu".to_owned());
        let region = REGIONS.into_iter().find(|(name, ..)| *name == endpoint);
        let api = region.map_or_else(|| endpoint.clone(), |(_, host, _)| format!("https://{host}/1.0"));
        let headers = self.login(&endpoint, &api, path, region.map(|(.., oauth)| oauth)).await?;
        let answer = self.send(Method::POST, &format!("{api}{path}"), headers, String::new()).await?;
        let kubeconfig =
            answer.expose()["content"].as_str().and_then(|yaml| Kubeconfig::from_yaml(yaml).ok());
        let user = kubeconfig.and_then(|config| config.auth_infos.into_iter().next()?.auth_info);
        let user =
            Secret::new(json!(user.ok_or_else(|| failed("its answer has no kubeconfig with a user"))?));
        // Any other member could name a file or a program of this machine.
        let keys = ["token", "client-certificate-data", "client-key-data"];
        Ok(Secret::new(keys.into_iter().map(|key| (key, user.expose()[key].clone())).collect()))
    }

    /// The headers that authenticate a `POST` without a body.
    async fn login(
        &self,
        endpoint: &str,
        api: &str,
        path: &str,
        oauth: Option<&str>,
    ) -> Result<Headers, Failure> {
        let setting = |key: &str| self.setting(endpoint, key);
        let application =
            setting("application_key").zip(setting("application_secret")).zip(setting("consumer_key"));
        let client = setting("client_id").zip(setting("client_secret")).zip(oauth);
        let bearer = |token: &str| vec![("authorization", format!("Bearer {token}"))];
        // Exactly one of the three logins must be configured: an application key, an OAuth client, or a token.
        match (application, client, setting("access_token")) {
            (Some(((key, secret), consumer)), None, None) => {
                // The signature covers the API's own time.
                let time =
                    self.send(Method::GET, &format!("{api}/auth/time"), Vec::new(), String::new()).await?;
                let time = time.expose().as_u64().ok_or_else(|| failed("it does not tell its time"))?;
                let digest = Sha1::digest(format!("{secret}+{consumer}+POST+{api}{path}++{time}"));
                Ok(vec![
                    ("x-ovh-application", key),
                    ("x-ovh-consumer", consumer),
                    ("x-ovh-timestamp", time.to_string()),
                    ("x-ovh-signature", format!("$1${}", formwork_secret::hex(&digest))),
                ])
            }
            (None, Some(((id, secret), host)), None) => {
                let [id, secret] =
                    [id, secret].map(|value| utf8_percent_encode(&value, NON_ALPHANUMERIC).to_string());
                let form =
                    format!("grant_type=client_credentials&scope=all&client_id={id}&client_secret={secret}");
                let headers = vec![("content-type", "application/x-www-form-urlencoded".to_owned())];
                let grant = self
                    .send(Method::POST, &format!("https://{host}/auth/oauth2/token"), headers, form)
                    .await?;
                Ok(bearer(
                    grant.expose()["access_token"].as_str().ok_or_else(|| failed("it gives no token"))?,
                ))
            }
            (None, None, Some(token)) => Ok(bearer(&token)),
            _ => Err(failed(
                "set exactly one login: `OVH_APPLICATION_KEY`, `OVH_APPLICATION_SECRET` and `OVH_CONSUMER_KEY`; \
                 `OVH_CLIENT_ID` and `OVH_CLIENT_SECRET`; or `OVH_ACCESS_TOKEN`",
            )),
        }
    }

    /// Sends one request to OVHcloud, and returns the JSON of a successful response.
    async fn send(
        &self,
        method: Method,
        url: &str,
        headers: Headers,
        body: String,
    ) -> Result<Secret<Json>, Failure> {
        let url = parse_url(url)
            .ok_or_else(|| failed("`OVH_ENDPOINT` must be `ovh-eu`, `ovh-ca`, `ovh-us` or a URL"))?;
        let mut request = Request { body: body.into(), ..Request::new(method, url) };
        for (name, value) in headers {
            let value =
                HeaderValue::try_from(value).map_err(|_| failed("a credential has a control character"))?;
            request.headers.insert(HeaderName::from_static(name), value);
        }
        let limits = Limits { deadline: Instant::now() + REQUEST_TIMEOUT, max_body: MAX_RESPONSE_BYTES };
        let unavailable = |reason: &str| Failure { cause: Cause::Unavailable, ..failed(reason) };
        let response =
            self.client.exchange(request, limits).await.map_err(|error| unavailable(&with_causes(&error)))?;
        let status = response.status();
        let answer = serde_json::from_slice::<Json>(response.body()).unwrap_or_default();
        if status.is_success() {
            return Ok(Secret::new(answer));
        }
        let reason =
            format!("it responded with {status}. {}", answer["message"].as_str().unwrap_or_default());
        let is_transient = status.is_server_error() || status.as_u16() == 429;
        Err(if is_transient { unavailable(&reason) } else { failed(&reason) })
    }
}

fn failed(reason: &str) -> Failure {
    Failure::new(
        Cause::Credentials,
        format!("cannot get the cluster's credentials from OVHcloud: {}", reason.trim()),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_test_server::{Response, Server};

    fn account(files: String) -> Account {
        let variable: fn(&str) -> Option<String> =
            |name| (name == "OVH_CONSUMER_KEY").then(|| "consumer".to_owned());
        Account { client: Client::default(), files: Secret::new(files), variable }
    }

    #[tokio::test]
    async fn a_signed_request_gets_only_the_credentials_of_a_kubeconfig() {
        let content = "users:\n- name: admin\n  user:\n    client-certificate-data: Yw==\n    client-key-data: aw==\n    tokenFile: /x\n";
        let server = Server::scripted(vec![
            Response::ok("1700000000"),
            Response::json(json!({"content": content}).to_string()),
        ]);
        let api = server.at("/1.0");
        let files = format!(
            "[default]\nendpoint={api}\n[{api}]\napplication_key = key\napplication_secret = secret\nconsumer_key = old\n\
             [ovh-ca]\napplication_secret = other"
        );
        let path = path(&json!({"ServiceName": "s1", "ClusterId": "c-1"})).expect("valid");
        let user = account(files).user(&path).await.expect("a user");
        assert_eq!(
            *user.expose(),
            json!({"token": null, "client-certificate-data": "Yw==", "client-key-data": "aw=="})
        );
        let signed = format!("secret+consumer+POST+{api}/cloud/project/s1/kube/c-1/kubeconfig++1700000000");
        let signature = format!("$1${}", formwork_secret::hex(&Sha1::digest(signed)));
        assert_eq!(server.requests()[1].header("x-ovh-signature"), Some(signature.as_str()));
    }

    #[tokio::test]
    async fn nothing_is_sent_without_a_login_or_with_an_id_that_is_a_path() {
        let server = Server::scripted(Vec::new());
        let refusal =
            account(format!("[default]\nendpoint={}", server.url())).user("/x").await.expect_err("no login");
        assert!(refusal.message.contains("set exactly one login") && server.requests().is_empty());
        assert!(path(&json!({"ServiceName": "s1", "ClusterId": "../c"})).is_err());
    }
}
