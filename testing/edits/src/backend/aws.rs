//! AWS, emulated: containers are S3 buckets, items are their objects, and loose objects are SNS topics. The create of an
//! object or a topic that exists succeeds, so nothing but Formwork keeps two resources from having it.
//!
//! A bucket's marker is a CORS rule, and a topic's is a subscription. An object's is a grant on one of its versions, which
//! outlives a write but not a delete. The two places are two accounts on two emulators, and the context is the profile.

use super::{Share, Site, Variables, found};
use crate::Error;
use crate::judge::Found;
use crate::model::{Address, Context, Name, Place, Resource};
use formwork_rig::Moto;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;

const REGION: &str = "us-east-1";
/// The emulator's default account, and another.
const ACCOUNTS: [&str; 2] = ["123456789012", "222222222222"];
/// The text before a marker's number.
const MARKER: &str = "marker-";

pub(super) struct Aws<'a> {
    share: Share,
    emulators: [&'a Moto; 2],
    /// The emulator takes the account from the access key, and checks no signature.
    keys: [String; 2],
}

impl<'a> Aws<'a> {
    pub(super) fn new(share: Share, emulators: [&'a Moto; 2]) -> Result<Self, Error> {
        let mut aws = Self { share, emulators, keys: ["test", "test"].map(str::to_owned) };
        let role = format!("RoleArn=arn:aws:iam::{}:role/edits&RoleSessionName=edits", ACCOUNTS[1]);
        let answer = aws.action(Place::Other, "sts", &format!("AssumeRole&{role}"))?;
        first(&answer, "AccessKeyId").clone_into(&mut aws.keys[1]);
        Ok(aws)
    }

    /// Sends a request such as `GET /bucket`, with further header lines, and returns the whole response if it succeeded.
    fn request(
        &self,
        place: Place,
        service: &str,
        request: &str,
        headers: &str,
        body: &str,
    ) -> Result<String, Error> {
        let (url, key) = (place.choose(self.emulators).url(), place.choose(self.keys.each_ref()));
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

    fn s3(&self, place: Place, request: &str) -> Result<String, Error> {
        self.request(place, "s3", request, "", "")
    }

    fn action(&self, place: Place, service: &str, action: &str) -> Result<String, Error> {
        let form = "Content-Type: application/x-www-form-urlencoded\r\n";
        self.request(place, service, "POST /", form, &format!("Action={action}"))
    }

    fn topic(&self, Address { place, name }: Address, action: &str) -> Result<(), Error> {
        let arn = format!("arn:aws:sns:{REGION}:{}:{}", place.choose(ACCOUNTS), self.share.name(name));
        self.action(place, "sns", &format!("{action}&TopicArn={arn}")).map(drop)
    }

    /// The objects of a bucket, by key.
    fn objects(&self, place: Place, bucket: &str) -> Result<Vec<(String, Found)>, Error> {
        let mut objects = Vec::new();
        for key in elements(&self.s3(place, &format!("GET /{bucket}"))?, "Key") {
            let response = self.s3(place, &format!("GET /{bucket}/{key}"))?;
            let content = response.split_once("\r\n\r\n").map_or("", |(_, body)| body);
            let agrees = response.to_lowercase().contains(&format!("x-amz-meta-value: {content}\r\n"));
            let history = self.s3(place, &format!("GET /{bucket}?versions&prefix={key}"))?;
            let is_own = |entry: &&str| first(entry, "Key") == key;
            let mut grants = String::new();
            if !elements(&history, "DeleteMarker").any(|entry| is_own(&entry)) {
                for version in elements(&history, "Version").filter(is_own) {
                    let id = first(version, "VersionId");
                    grants += &self.s3(place, &format!("GET /{bucket}/{key}?acl&versionId={id}"))?;
                }
            }
            let value = if agrees { content } else { "the content and the metadata differ" };
            objects.push((key.to_owned(), found(value, marker_in(&grants))));
        }
        Ok(objects)
    }
}

impl Site for Aws<'_> {
    fn imports(&self) -> &'static [&'static str] {
        &[
            r#""@tfaws/tfaws.pkl""#,
            r#""@tfaws/s3/bucket.pkl" as buckets"#,
            r#""@tfaws/s3/bucket_object.pkl" as oldObjects"#,
            r#""@tfaws/s3/object.pkl" as objects"#,
            r#""@tfaws/sns/topic.pkl" as topics"#,
        ]
    }

    fn config(&self, place: Place, respelled: bool) -> String {
        let address = match place {
            Place::Other => r#"; profile = "other""#.to_owned(),
            Place::Home if respelled => format!(r#"; region = "{REGION}""#),
            Place::Home => String::new(),
        };
        // The emulator can answer 500 if it lists a bucket while another request deletes from it.
        format!(
            r#"new tfaws.Config {{ skipMetadataApiCheck = "true"; s3UsePathStyle = true; maxRetries = 4{address} }}"#
        )
    }

    fn declaration(&self, resource: &Resource, container_is_declared: bool) -> (&'static str, String) {
        let Resource { name, value, respelled, .. } = resource;
        match *name {
            Name::Container(_) => (
                "buckets.Bucket",
                format!(r#"bucket = "{}"; versioning {{ enabled = true }}"#, self.share.name(*name)),
            ),
            Name::Item { container, .. } => {
                let container = Name::Container(container);
                let bucket = if container_is_declared {
                    format!("{container}.res.bucket")
                } else {
                    format!(r#""{}""#, self.share.name(container))
                };
                let content = if *respelled {
                    format!(r#"contentBase64 = "{value}".base64"#)
                } else {
                    format!(r#"content = "{value}""#)
                };
                // The provider never reads the content back, so only the metadata can show a change by hand.
                let metadata = format!(r#"contentType = "text/plain"; metadata {{ ["value"] = "{value}" }}"#);
                (
                    if resource.retyped { "oldObjects.BucketObject" } else { "objects.Object" },
                    format!(r#"bucket = {bucket}; key = "{}"; {content}; {metadata}"#, name.own()),
                )
            }
            Name::Loose(_) => {
                let policy = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"sns:Publish","Resource":"*"}]}"#;
                let policy = if *respelled { policy.replace(',', ", ") } else { policy.to_owned() };
                let name = self.share.name(*name);
                ("topics.Topic", format!(r#"name = "{name}"; displayName = "{value}"; policy = {policy:?}"#))
            }
        }
    }

    fn enter(&self, context: Context) -> Result<Variables, Error> {
        let profile = |place: Place| {
            let (url, key) = (place.choose(self.emulators).url(), place.choose(self.keys.each_ref()));
            let mut text = format!("[profile {}]\nendpoint_url = {url}\n", place.name());
            if context != Context::Unreadable {
                text.extend(["aws_access_key_id = ", key, "\naws_secret_access_key = test\n"]);
            }
            text
        };
        let file = self.share.path("config");
        std::fs::write(&file, Place::BOTH.map(profile).concat())?;
        Ok(vec![
            ("AWS_CONFIG_FILE", file.display().to_string()),
            ("AWS_PROFILE", context.place().name().to_owned()),
            ("AWS_REGION", REGION.to_owned()),
            // For S3 Control the provider puts the account id before the host, and that name must not be looked up.
            ("HTTP_PROXY", context.place().choose(self.emulators).url()),
        ])
    }

    fn other_credentials(&self) -> Result<Variables, Error> {
        // The file of profiles is the same in both contexts.
        self.enter(Context::Switched)
    }

    fn list(&self, place: Place) -> Result<Vec<(String, Found)>, Error> {
        let mut listed = Vec::new();
        for bucket in elements(&self.s3(place, "GET /")?, "Name") {
            let Some(name) = bucket.strip_prefix(&self.share.prefix) else { continue };
            listed.push((
                name.to_owned(),
                found("", marker_in(&self.s3(place, &format!("GET /{bucket}?cors"))?)),
            ));
            listed.extend(
                self.objects(place, bucket)?.into_iter().map(|(key, it)| (format!("{name}/{key}"), it)),
            );
        }
        let mut page = "ListTopics".to_owned();
        loop {
            let topics = self.action(place, "sns", &page)?;
            for arn in elements(&topics, "TopicArn") {
                let Some((_, name)) = arn.split_once(&self.share.prefix) else { continue };
                let attributes = self.action(place, "sns", &format!("GetTopicAttributes&TopicArn={arn}"))?;
                let value = elements(&attributes, "entry").find(|entry| first(entry, "key") == "DisplayName");
                let subscriptions =
                    self.action(place, "sns", &format!("ListSubscriptionsByTopic&TopicArn={arn}"))?;
                listed.push((
                    name.to_owned(),
                    found(first(value.unwrap_or_default(), "value"), marker_in(&subscriptions)),
                ));
            }
            match first(&topics, "NextToken") {
                "" => return Ok(listed),
                token => page = format!("ListTopics&NextToken={token}"),
            }
        }
    }

    fn mark(&self, address: Address, marker: u32) -> Result<(), Error> {
        let (Address { place, name }, marker) = (address, format!("{MARKER}{marker}"));
        let path = self.share.name(name);
        match name {
            Name::Container(_) => {
                let rule =
                    format!("<AllowedMethod>GET</AllowedMethod><AllowedOrigin>{marker}</AllowedOrigin>");
                let rules = format!("<CORSConfiguration><CORSRule>{rule}</CORSRule></CORSConfiguration>");
                self.request(place, "s3", &format!("PUT /{path}?cors"), "Content-Type: text/xml\r\n", &rules)
                    .map(drop)
            }
            Name::Item { .. } => {
                let grant = format!("x-amz-grant-read: id={marker}\r\n");
                self.request(place, "s3", &format!("PUT /{path}?acl"), &grant, "").map(drop)
            }
            Name::Loose(_) => {
                let queue = format!("arn:aws:sqs:{REGION}:{}:{marker}", place.choose(ACCOUNTS));
                self.topic(address, &format!("Subscribe&Protocol=sqs&Endpoint={queue}"))
            }
        }
    }

    fn change(&self, address: Address, value: Option<&str>) -> Result<(), Error> {
        let (place, path) = (address.place, self.share.name(address.name));
        match (address.name.container(), value) {
            (None, Some(value)) => self.topic(
                address,
                &format!("SetTopicAttributes&AttributeName=DisplayName&AttributeValue={value}"),
            ),
            (None, None) => self.topic(address, "DeleteTopic"),
            (Some(_), Some(value)) => {
                let headers = format!("Content-Type: text/plain\r\nx-amz-meta-value: {value}\r\n");
                self.request(place, "s3", &format!("PUT /{path}"), &headers, value).map(drop)
            }
            (Some(bucket), None) => {
                let history = self.s3(place, &format!("GET /{}?versions", self.share.name(bucket)))?;
                let mut own =
                    elements(&history, "Version").filter(|it| first(it, "Key") == address.name.own());
                own.try_for_each(|version| {
                    self.s3(place, &format!("DELETE /{path}?versionId={}", first(version, "VersionId")))
                        .map(drop)
                })
            }
        }
    }
}

/// The contents of each XML element of a name. They may not nest or have attributes.
fn elements<'x>(xml: &'x str, name: &str) -> impl Iterator<Item = &'x str> + use<'x> {
    let (opening, closing) = (format!("<{name}>"), format!("</{name}>"));
    let inside = |rest: &'x str| Some(rest.split_once(closing.as_str())?.0);
    xml.split(opening.as_str()).skip(1).filter_map(inside).collect::<Vec<_>>().into_iter()
}

/// The contents of the first element of a name; empty if there is none.
fn first<'x>(xml: &'x str, name: &str) -> &'x str {
    elements(xml, name).next().unwrap_or_default()
}

/// The number of the first marker in XML; empty if there is none.
fn marker_in(xml: &str) -> &str {
    xml.split_once(MARKER).and_then(|(_, rest)| rest.split('<').next()).unwrap_or_default()
}
