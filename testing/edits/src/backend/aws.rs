//! AWS, emulated: containers are S3 buckets, items are their objects, and loose objects are SNS topics. The create of an
//! object or a topic that exists succeeds, so nothing but Formwork keeps two resources from having it.
//!
//! A bucket's marker is a CORS rule, and a topic's is a subscription. An object's is a grant on one of its versions, which
//! outlives a write but not a delete. The two places are two accounts on two emulators, and the context is the profile.

use super::{Share, Site, Variables, found};
use crate::Error;
use crate::aws_client::{AwsClient, DEFAULT_ACCOUNT, REGION, body, elements, first};
use crate::judge::Found;
use crate::model::{Address, Context, Name, Place, Resource};
use formwork_rig::Moto;

/// The accounts of the two places.
const ACCOUNTS: [&str; 2] = [DEFAULT_ACCOUNT, "222222222222"];
/// The text before a marker's number.
const MARKER: &str = "marker-";
/// A storage class that is not the default.
const COLD_CLASS: &str = "STANDARD_IA";

pub(super) struct Aws {
    share: Share,
    clients: [AwsClient; 2],
}

impl Aws {
    pub(super) fn new(share: Share, emulators: [&Moto; 2]) -> Result<Self, Error> {
        let [home, mut other] = emulators.map(AwsClient::new);
        let role = format!("RoleArn=arn:aws:iam::{}:role/edits&RoleSessionName=edits", ACCOUNTS[1]);
        let answer = other.action("sts", &format!("AssumeRole&{role}"))?;
        first(&answer, "AccessKeyId").clone_into(&mut other.key);
        Ok(Self { share, clients: [home, other] })
    }

    fn at(&self, place: Place) -> &AwsClient {
        place.choose(self.clients.each_ref())
    }

    fn topic(&self, Address { place, name }: Address, action: &str) -> Result<(), Error> {
        let arn = format!("arn:aws:sns:{REGION}:{}:{}", place.choose(ACCOUNTS), self.share.name(name));
        self.at(place).action("sns", &format!("{action}&TopicArn={arn}")).map(drop)
    }

    /// The objects of a bucket, by key.
    fn objects(&self, place: Place, bucket: &str) -> Result<Vec<(String, Found)>, Error> {
        let mut objects = Vec::new();
        for key in elements(&self.at(place).s3(&format!("GET /{bucket}"))?, "Key") {
            let response = self.at(place).s3(&format!("GET /{bucket}/{key}"))?;
            let content = body(&response);
            let header = format!("x-amz-meta-value: {content}\r\n");
            let agrees = response.to_lowercase().contains(&header.to_lowercase());
            let history = self.at(place).s3(&format!("GET /{bucket}?versions&prefix={key}"))?;
            let is_own = |entry: &&str| first(entry, "Key") == key;
            let mut grants = String::new();
            if !elements(&history, "DeleteMarker").any(|entry| is_own(&entry)) {
                for version in elements(&history, "Version").filter(is_own) {
                    let id = first(version, "VersionId");
                    grants += &self.at(place).s3(&format!("GET /{bucket}/{key}?acl&versionId={id}"))?;
                }
            }
            let value = if agrees { content } else { "the content and the metadata differ" };
            let value = if response.contains(COLD_CLASS) { COLD_CLASS } else { value };
            objects.push((key.to_owned(), found(value, marker_in(&grants))));
        }
        Ok(objects)
    }
}

impl Site for Aws {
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
                // The marker is a change by hand, which would otherwise be drift.
                format!(
                    r#"bucket = "{}"; versioning {{ enabled = true }}; ignoreChanges {{ "corsRule" }}"#,
                    self.share.name(*name)
                ),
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
                let class = if resource.overrides_default {
                    format!(r#"; storageClass = "{COLD_CLASS}""#)
                } else {
                    String::new()
                };
                (
                    if resource.retyped { "oldObjects.BucketObject" } else { "objects.Object" },
                    format!(r#"bucket = {bucket}; key = "{}"; {content}; {metadata}{class}"#, name.own()),
                )
            }
            Name::Loose(_) => {
                let policy = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"sns:Publish","Resource":"*"}]}"#;
                let policy = if *respelled { policy.replace(',', ", ") } else { policy.to_owned() };
                let name = self.share.name(*name);
                // A topic can have 50 tags.
                let tags = r#"; tags { for (number in IntSeq(1, 51)) { ["tag\(number)"] = "on" } }"#;
                let flaw = if resource.is_rejected { tags } else { "" };
                (
                    "topics.Topic",
                    format!(r#"name = "{name}"; displayName = "{value}"; policy = {policy:?}{flaw}"#),
                )
            }
        }
    }

    fn enter(&self, context: Context) -> Result<Variables, Error> {
        let profile = |place: Place| {
            let AwsClient { url, key } = self.at(place);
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
            ("HTTP_PROXY", self.at(context.place()).url.clone()),
        ])
    }

    fn other_credentials(&self) -> Result<Variables, Error> {
        // The file of profiles is the same in both contexts.
        self.enter(Context::Switched)
    }

    fn list(&self, place: Place) -> Result<Vec<(String, Found)>, Error> {
        let mut listed = Vec::new();
        for bucket in elements(&self.at(place).s3("GET /")?, "Name") {
            let Some(name) = bucket.strip_prefix(&self.share.prefix) else { continue };
            listed.push((
                name.to_owned(),
                found("", marker_in(&self.at(place).s3(&format!("GET /{bucket}?cors"))?)),
            ));
            listed.extend(
                self.objects(place, bucket)?
                    .into_iter()
                    .map(|(key, object)| (format!("{name}/{key}"), object)),
            );
        }
        for arn in self.at(place).topic_arns()? {
            let Some((_, name)) = arn.split_once(&self.share.prefix) else { continue };
            let value = self.at(place).display_name(&arn)?;
            let subscriptions =
                self.at(place).action("sns", &format!("ListSubscriptionsByTopic&TopicArn={arn}"))?;
            listed.push((name.to_owned(), found(&value, marker_in(&subscriptions))));
        }
        Ok(listed)
    }

    fn mark(&self, address: Address, marker: u32) -> Result<(), Error> {
        let Address { place, name } = address;
        let marker = format!("{MARKER}{marker}");
        let path = self.share.name(name);
        match name {
            Name::Container(_) => {
                let rule =
                    format!("<AllowedMethod>GET</AllowedMethod><AllowedOrigin>{marker}</AllowedOrigin>");
                let rules = format!("<CORSConfiguration><CORSRule>{rule}</CORSRule></CORSConfiguration>");
                self.at(place)
                    .request("s3", &format!("PUT /{path}?cors"), "Content-Type: text/xml\r\n", &rules)
                    .map(drop)
            }
            Name::Item { .. } => {
                let grant = format!("x-amz-grant-read: id={marker}\r\n");
                self.at(place).request("s3", &format!("PUT /{path}?acl"), &grant, "").map(drop)
            }
            Name::Loose(_) => {
                let queue = format!("arn:aws:sqs:{REGION}:{}:{marker}", place.choose(ACCOUNTS));
                self.topic(address, &format!("Subscribe&Protocol=sqs&Endpoint={queue}"))
            }
        }
    }

    fn occupy(&self, address: Address) -> Result<(), Error> {
        let action = format!("CreateTopic&Name={}", self.share.name(address.name));
        self.at(address.place).action("sns", &action).map(drop)
    }

    fn change(&self, address: Address, value: Option<&str>) -> Result<(), Error> {
        let place = address.place;
        let path = self.share.name(address.name);
        match (address.name.container(), value) {
            (None, Some(value)) => self.topic(
                address,
                &format!("SetTopicAttributes&AttributeName=DisplayName&AttributeValue={value}"),
            ),
            (None, None) => self.topic(address, "DeleteTopic"),
            (Some(_), Some(value)) => {
                let headers = format!("Content-Type: text/plain\r\nx-amz-meta-value: {value}\r\n");
                self.at(place).request("s3", &format!("PUT /{path}"), &headers, value).map(drop)
            }
            (Some(bucket), None) => {
                let history = self.at(place).s3(&format!("GET /{}?versions", self.share.name(bucket)))?;
                let mut own = elements(&history, "Version")
                    .filter(|version| first(version, "Key") == address.name.own());
                own.try_for_each(|version| {
                    self.at(place)
                        .s3(&format!("DELETE /{path}?versionId={}", first(version, "VersionId")))
                        .map(drop)
                })
            }
        }
    }
}

/// The number of the first marker in XML; empty if there is none.
fn marker_in(xml: &str) -> &str {
    xml.split_once(MARKER).and_then(|(_, rest)| rest.split('<').next()).unwrap_or_default()
}
