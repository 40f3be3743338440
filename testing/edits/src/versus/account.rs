//! One tool's objects in an AWS emulator.
//!
//! A parameter's marker is a label of one of its versions, and a topic's is a subscription. An S3 object has no update,
//! so its time identifies it. Log groups and streams have the times of their creation.

use super::config::BUCKET;
use super::judge::{Listing, Object};
use crate::Error;
use crate::aws_client::{AwsClient, DEFAULT_ACCOUNT, REGION, body, elements, first};
use crate::backend::Variables;
use formwork_rig::Moto;
use serde_json::{Value, json};

/// The most that the service lists at once, and more than a sequence declares.
const MOST_PARAMETERS: u32 = 50;

pub(super) struct Account {
    client: AwsClient,
    pub(super) variables: Variables,
    last_marker: u64,
}

impl Account {
    /// Empties the emulator, and creates the bucket.
    pub(super) fn new(emulator: &Moto) -> Result<Self, Error> {
        let client = AwsClient::new(emulator);
        client.reset()?;
        client.s3(&format!("PUT /{BUCKET}"))?;
        Ok(Self { client, variables: emulator.variables().into(), last_marker: 0 })
    }

    /// Lists the objects, and marks those that are new.
    pub(super) fn list(&mut self) -> Result<Listing, Error> {
        let mut listing = Listing::new();
        let described = self.client.ssm("DescribeParameters", &json!({ "MaxResults": MOST_PARAMETERS }))?;
        for parameter in described["Parameters"].as_array().into_iter().flatten() {
            let name = text(&parameter["Name"])?;
            listing.insert(name.trim_start_matches('/').to_owned(), self.parameter(name)?);
        }
        for arn in self.client.topic_arns()? {
            let name = arn.rsplit(':').next().unwrap_or_default();
            listing.insert(name.to_owned(), self.topic(&arn)?);
        }
        for entry in elements(&self.client.s3(&format!("GET /{BUCKET}"))?, "Contents") {
            let key = first(entry, "Key");
            let value = body(&self.client.s3(&format!("GET /{BUCKET}/{key}"))?).to_owned();
            let identity = format!("{key} {}", first(entry, "LastModified"));
            listing.insert(key.to_owned(), Object { value, identity });
        }
        listing.extend(self.log_groups_and_streams()?);
        Ok(listing)
    }

    fn log_groups_and_streams(&self) -> Result<Listing, Error> {
        let mut listing = Listing::new();
        let mut add = |name: String, described: &Value| {
            let identity = format!("{name} {}", described["creationTime"]);
            listing.insert(name, Object { value: described["retentionInDays"].to_string(), identity });
        };
        let groups = self.client.logs("DescribeLogGroups", &json!({}))?;
        for group in groups["logGroups"].as_array().into_iter().flatten() {
            let name = text(&group["logGroupName"])?;
            add(name.to_owned(), group);
            let streams = self.client.logs("DescribeLogStreams", &json!({ "logGroupName": name }))?;
            for stream in streams["logStreams"].as_array().into_iter().flatten() {
                add(format!("{name}/{}", text(&stream["logStreamName"])?), stream);
            }
        }
        Ok(listing)
    }

    pub(super) fn change_parameter(&self, name: &str, value: &str) -> Result<(), Error> {
        let input =
            json!({ "Name": format!("/{name}"), "Value": value, "Type": "String", "Overwrite": true });
        self.client.ssm("PutParameter", &input).map(drop)
    }

    pub(super) fn change_topic(&self, name: &str, value: &str) -> Result<(), Error> {
        let arn = format!("arn:aws:sns:{REGION}:{DEFAULT_ACCOUNT}:{name}");
        let action =
            format!("SetTopicAttributes&TopicArn={arn}&AttributeName=DisplayName&AttributeValue={value}");
        self.client.action("sns", &action).map(drop)
    }

    fn parameter(&mut self, name: &str) -> Result<Object, Error> {
        let history = self.client.ssm("GetParameterHistory", &json!({ "Name": name }))?;
        let versions = history["Parameters"].as_array().ok_or("a parameter has no history")?;
        let value = text(&versions.last().ok_or("a parameter has no version")?["Value"])?.to_owned();
        if let Some(label) = versions.iter().find_map(|version| version["Labels"][0].as_str()) {
            return Ok(Object { value, identity: label.to_owned() });
        }
        self.last_marker += 1;
        let identity = format!("marker-{}", self.last_marker);
        self.client.ssm("LabelParameterVersion", &json!({ "Name": name, "Labels": [identity] }))?;
        Ok(Object { value, identity })
    }

    fn topic(&self, arn: &str) -> Result<Object, Error> {
        // Subscribing again returns the subscription that the topic has.
        let queue = format!("arn:aws:sqs:{REGION}:{DEFAULT_ACCOUNT}:marker");
        let answer =
            self.client.action("sns", &format!("Subscribe&TopicArn={arn}&Protocol=sqs&Endpoint={queue}"))?;
        Ok(Object {
            value: self.client.display_name(arn)?,
            identity: first(&answer, "SubscriptionArn").to_owned(),
        })
    }
}

fn text(value: &Value) -> Result<&str, Error> {
    Ok(value.as_str().ok_or_else(|| format!("{value} is not a string"))?)
}
