//! One tool's directory and emulator, which the test reads and writes without that tool.

use super::config::{BUCKET, GENERATED, Kind};
use super::judge::{Listing, Object};
use crate::Error;
use crate::backend::Variables;
use formwork_rig::Moto;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::time::{Duration, UNIX_EPOCH};

/// A file's marker is its modification time, as a number of seconds below this.
const MARKER_LIMIT: u64 = 1_000_000;

/// Prints each object's value and identity, and marks those that are new. A parameter's marker is a label of one of its
/// versions, and a topic's is a subscription. An S3 object has no update, so its time identifies it.
const LIST_AWS: &str = r#"
import uuid
listing, ssm, sns, s3 = {}, aws("ssm"), aws("sns"), aws("s3")
for parameter in ssm.get_paginator("describe_parameters").paginate().search("Parameters"):
    name = parameter["Name"]
    versions = ssm.get_parameter_history(Name=name)["Parameters"]
    labels = [label for version in versions for label in version.get("Labels", [])] or ["m" + uuid.uuid4().hex]
    ssm.label_parameter_version(Name=name, Labels=labels)
    listing[name.lstrip("/")] = [ssm.get_parameter(Name=name)["Parameter"]["Value"], labels[0]]
for topic in sns.list_topics()["Topics"]:
    subscription = sns.subscribe(**topic, Protocol="sqs", Endpoint="arn:aws:sqs:us-east-1:123456789012:marker")
    value = sns.get_topic_attributes(**topic)["Attributes"]["DisplayName"]
    listing[topic["TopicArn"].split(":")[-1]] = [value, subscription["SubscriptionArn"]]
for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", []):
    content = s3.get_object(Bucket=bucket, Key=entry["Key"])["Body"].read().decode()
    listing[entry["Key"]] = [content, f"{entry['Key']} {entry['LastModified']}"]
print(json.dumps(listing))
"#;

pub(super) struct Site {
    directory: tempfile::TempDir,
    emulator: Option<Moto>,
    last_marker: u64,
    /// The objects at the last look.
    pub(super) listing: Listing,
}

impl Site {
    pub(super) fn new(uses_aws: bool) -> Result<Self, Error> {
        let emulator = uses_aws.then(Moto::start).transpose()?;
        if let Some(emulator) = &emulator {
            emulator.python(&format!(r#"aws("s3").create_bucket(Bucket="{BUCKET}")"#))?;
        }
        Ok(Self { directory: tempfile::tempdir()?, emulator, last_marker: 0, listing: Listing::new() })
    }

    /// The directory of its files.
    pub(super) fn root(&self) -> String {
        self.directory.path().display().to_string()
    }

    pub(super) fn variables(&self) -> Variables {
        self.emulator.iter().flat_map(Moto::variables).collect()
    }

    /// Lists the objects again, and returns the listing before.
    pub(super) fn look(&mut self) -> Result<Listing, Error> {
        let mut listing = self.files()?;
        if let Some(emulator) = &self.emulator {
            let printed = emulator.python(&format!("bucket = \"{BUCKET}\"{LIST_AWS}"))?;
            let objects: BTreeMap<String, (String, String)> = serde_json::from_str(&printed)?;
            listing.extend(
                objects.into_iter().map(|(name, (value, identity))| (name, Object { value, identity })),
            );
        }
        for object in listing.values_mut() {
            object.value = object.value.replace(&self.root(), "ROOT");
        }
        Ok(std::mem::replace(&mut self.listing, listing))
    }

    /// Gives an object another value, without its tool.
    pub(super) fn change(&mut self, kind: Kind, name: &str, value: &str) -> Result<(), Error> {
        let statement = match kind {
            Kind::Parameter => format!(
                r#"aws("ssm").put_parameter(Name="/{name}", Value="{value}", Type="String", Overwrite=True)"#
            ),
            Kind::Topic => format!(
                r#"aws("sns").set_topic_attributes(TopicArn="arn:aws:sns:us-east-1:123456789012:{name}", AttributeName="DisplayName", AttributeValue="{value}")"#
            ),
            _ => {
                fs::write(self.directory.path().join(name), value)?;
                return self.look().map(drop);
            }
        };
        self.emulator.as_ref().ok_or("there is no emulator")?.python(&statement)?;
        self.look().map(drop)
    }

    fn files(&mut self) -> Result<Listing, Error> {
        let mut listing = Listing::new();
        for entry in fs::read_dir(self.directory.path())? {
            let entry = entry?;
            let name = entry.file_name().display().to_string();
            let content = fs::read_to_string(entry.path())?;
            if name.starts_with(GENERATED) {
                listing.insert(name, Object { value: String::new(), identity: content });
                continue;
            }
            let mut marker = entry.metadata()?.modified()?.duration_since(UNIX_EPOCH)?.as_secs();
            if marker >= MARKER_LIMIT {
                self.last_marker += 1;
                marker = self.last_marker;
                File::open(entry.path())?.set_modified(UNIX_EPOCH + Duration::from_secs(marker))?;
            }
            listing.insert(name, Object { value: content, identity: marker.to_string() });
        }
        Ok(listing)
    }
}
