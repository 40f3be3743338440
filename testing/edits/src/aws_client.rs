//! The few AWS requests that the tests send themselves. An SDK would take longer to start than these take to answer.

use crate::Error;
use formwork_rig::Moto;
use serde_json::Value;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;

pub(crate) const REGION: &str = "us-east-1";
/// The emulator's default account.
pub(crate) const DEFAULT_ACCOUNT: &str = "123456789012";

/// A client of one account of an emulator.
pub(crate) struct AwsClient {
    pub(crate) url: String,
    /// The emulator takes the account from the access key, and checks no signature.
    pub(crate) key: String,
}

impl AwsClient {
    /// A client of the default account.
    pub(crate) fn new(emulator: &Moto) -> Self {
        Self { url: emulator.url(), key: "test".to_owned() }
    }

    /// Sends a request such as `GET /bucket`, with further header lines, and returns the whole response if it succeeded.
    pub(crate) fn request(
        &self,
        service: &str,
        request: &str,
        headers: &str,
        body: &str,
    ) -> Result<String, Error> {
        let Self { url, key } = self;
        let host = url.trim_start_matches("http://");
        let mut stream = TcpStream::connect(host)?;
        let message = format!(
            "{request} HTTP/1.0\r\nHost: {host}\r\nContent-Length: {}\r\n{headers}\
             Authorization: AWS4-HMAC-SHA256 Credential={key}/20260101/{REGION}/{service}/aws4_request, \
             SignedHeaders=host, Signature=0\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(message.as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let succeeded = response.split(' ').nth(1).is_some_and(|status| status.starts_with('2'));
        // A bucket without a marker has no CORS rules.
        if succeeded || response.contains("NoSuchCORSConfiguration") {
            Ok(response)
        } else {
            Err(format!("`{request}` with `{body}` failed: {response}").into())
        }
    }

    pub(crate) fn s3(&self, request: &str) -> Result<String, Error> {
        self.request("s3", request, "", "")
    }

    /// Calls a service that takes a form, such as SNS.
    pub(crate) fn action(&self, service: &str, action: &str) -> Result<String, Error> {
        let form = "Content-Type: application/x-www-form-urlencoded\r\n";
        self.request(service, "POST /", form, &format!("Action={action}"))
    }

    pub(crate) fn ssm(&self, action: &str, input: &Value) -> Result<Value, Error> {
        self.json("ssm", &format!("AmazonSSM.{action}"), input)
    }

    pub(crate) fn logs(&self, action: &str, input: &Value) -> Result<Value, Error> {
        self.json("logs", &format!("Logs_20140328.{action}"), input)
    }

    fn json(&self, service: &str, target: &str, input: &Value) -> Result<Value, Error> {
        let headers = format!("Content-Type: application/x-amz-json-1.1\r\nX-Amz-Target: {target}\r\n");
        Ok(serde_json::from_str(body(&self.request(service, "POST /", &headers, &input.to_string())?))?)
    }

    pub(crate) fn topic_arns(&self) -> Result<Vec<String>, Error> {
        let mut arns = Vec::new();
        let mut page = "ListTopics".to_owned();
        loop {
            let topics = self.action("sns", &page)?;
            arns.extend(elements(&topics, "TopicArn").map(str::to_owned));
            match first(&topics, "NextToken") {
                "" => return Ok(arns),
                token => page = format!("ListTopics&NextToken={token}"),
            }
        }
    }

    pub(crate) fn display_name(&self, topic_arn: &str) -> Result<String, Error> {
        let attributes = self.action("sns", &format!("GetTopicAttributes&TopicArn={topic_arn}"))?;
        let entry = elements(&attributes, "entry").find(|entry| first(entry, "key") == "DisplayName");
        Ok(first(entry.unwrap_or_default(), "value").to_owned())
    }

    /// Removes every object of every account.
    pub(crate) fn reset(&self) -> Result<(), Error> {
        self.request("moto_api", "POST /moto-api/reset", "", "").map(drop)
    }
}

/// A response without its header.
pub(crate) fn body(response: &str) -> &str {
    response.split_once("\r\n\r\n").map_or("", |(_, body)| body)
}

/// The contents of each XML element of a name. They may not nest or have attributes.
pub(crate) fn elements<'x>(xml: &'x str, name: &str) -> impl Iterator<Item = &'x str> + use<'x> {
    let opening = format!("<{name}>");
    let closing = format!("</{name}>");
    let inside = |rest: &'x str| Some(rest.split_once(closing.as_str())?.0);
    xml.split(opening.as_str()).skip(1).filter_map(inside).collect::<Vec<_>>().into_iter()
}

/// The contents of the first element of a name; empty if there is none.
pub(crate) fn first<'x>(xml: &'x str, name: &str) -> &'x str {
    elements(xml, name).next().unwrap_or_default()
}
