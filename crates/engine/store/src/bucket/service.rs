//! The requests to a bucket. Names are relative to its prefix.

use super::aws_profile::Profile;
use super::error::{BucketError, BucketResult};
use super::object::{Name, Stored};
use super::transport::{ServiceClock, Transport};
use formwork_config::{BucketUrl, Cloud, Environment};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as S3Key};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, Error, ObjectStore, ObjectStoreExt as _, PutMode, RetryConfig};
use std::str::FromStr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::runtime::Runtime;

/// The most requests that are sent at once.
const CONCURRENCY: usize = 128;

const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(50),
        max_backoff: Duration::from_secs(2),
        base: 3.0,
    },
    max_retries: 8,
    retry_timeout: Duration::from_secs(25),
};

/// The runtime of all requests. It is not the caller's, whose threads may all be waiting for the store.
pub(super) static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime = builder.worker_threads(1).thread_name("store-bucket").enable_all().build();
    runtime.expect("a process that can run a runtime can start a second one")
});

/// Runs requests side by side, and returns their results in order.
pub(super) async fn all<T>(
    requests: impl IntoIterator<Item = impl Future<Output = BucketResult<T>>>,
) -> BucketResult<Vec<T>> {
    stream::iter(requests).buffered(CONCURRENCY).try_collect().await
}

/// A client of one prefix.
pub(super) struct Service {
    objects: PrefixStore<Box<dyn ObjectStore>>,
    /// The source of its credentials, for messages.
    credentials: String,
    /// Its URL, with the endpoint or the account that a variable has given.
    pub(super) place: BucketUrl,
    pub(super) clock: Arc<ServiceClock>,
}

impl Service {
    /// Finds the credentials and the endpoint. It sends nothing.
    pub(super) fn connect(url: &BucketUrl, environment: &Environment) -> BucketResult<Self> {
        let transport = Transport::new(environment)?;
        let clock = transport.clock.clone();
        let mut place = url.clone();
        let (objects, credentials) = match url.cloud {
            Cloud::S3 => {
                let (builder, credentials) = amazon(&mut place, environment)?;
                (boxed(builder.with_retry(RETRIES).with_http_connector(transport).build()), credentials)
            }
            Cloud::Google => {
                let builder = google(url, environment).with_retry(RETRIES).with_http_connector(transport);
                (boxed(builder.build()), "Google's default credentials".to_owned())
            }
            Cloud::Azure => {
                let builder =
                    azure(&mut place, environment).with_retry(RETRIES).with_http_connector(transport);
                (boxed(builder.build()), "the credentials of the `AZURE_*` variables".to_owned())
            }
        };
        Ok(Self { objects: PrefixStore::new(objects?, url.prefix.as_str()), credentials, place, clock })
    }

    /// The names in a folder, or only those after a name.
    pub(super) async fn list(&self, folder: &str, after: Option<Name>) -> BucketResult<Vec<String>> {
        let folder = Path::from(folder);
        let found = match after {
            Some(name) => self.objects.list_with_offset(Some(&folder), &name.to_string().into()),
            None => self.objects.list(Some(&folder)),
        };
        let names = found.map_ok(|object| object.location.to_string()).try_collect().await;
        names.map_err(|error| self.failed(&error, "list its objects"))
    }

    /// Like [`list`](Self::list), for the numbers that are the names. Other names are ignored.
    pub(super) async fn numbers(&self, folder: &str, after: Option<Name>) -> BucketResult<Vec<u64>> {
        let names = self.list(folder, after).await?;
        Ok(names.iter().filter_map(|name| name.split_once('/')?.1.parse().ok()).collect())
    }

    pub(super) async fn get(&self, name: &str) -> BucketResult<Option<Vec<u8>>> {
        match async { self.objects.get(&name.into()).await?.bytes().await }.await {
            Ok(bytes) => Ok(Some(bytes.into())),
            Err(Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(self.failed(&error, "read an object")),
        }
    }

    pub(super) async fn get_stored(&self, name: Name) -> BucketResult<Option<Stored>> {
        Ok(self.get(&name.to_string()).await?.map(|bytes| Stored { name, bytes }))
    }

    /// Writes an object, in place of any other.
    pub(super) async fn put(&self, name: &str, bytes: Vec<u8>) -> BucketResult<()> {
        let written = self.objects.put(&name.into(), bytes.into()).await;
        written.map(drop).map_err(|error| self.failed(&error, "write an object"))
    }

    pub(super) async fn put_stored(&self, object: Stored) -> BucketResult<()> {
        self.put(&object.name.to_string(), object.bytes).await
    }

    /// Creates an object unless its name is taken. `false` can also mean that a repeated request met its own object.
    pub(super) async fn create(&self, object: &Stored) -> BucketResult<bool> {
        let name = object.name.to_string().into();
        match self.objects.put_opts(&name, object.bytes.clone().into(), PutMode::Create.into()).await {
            Ok(_) => Ok(true),
            Err(Error::AlreadyExists { .. }) => Ok(false),
            Err(error) => Err(self.failed(&error, "write an object")),
        }
    }

    pub(super) async fn delete(&self, name: String) -> BucketResult<()> {
        match self.objects.delete(&name.into()).await {
            Ok(()) | Err(Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed(&error, "delete an object")),
        }
    }

    fn failed(&self, error: &Error, action: &'static str) -> BucketError {
        BucketError::from_request(error, action, &self.credentials)
    }
}

fn boxed(built: object_store::Result<impl ObjectStore>) -> BucketResult<Box<dyn ObjectStore>> {
    Ok(Box::new(built.map_err(|error| BucketError::Settings(error.to_string()))?))
}

/// Passes a builder the variables with a prefix that it knows. Those that are empty count as unset.
fn configured<B, K: FromStr>(
    mut builder: B,
    environment: &Environment,
    prefix: &str,
    set: impl Fn(B, K, String) -> B,
) -> B {
    for name in environment.names().filter(|name| name.starts_with(prefix)) {
        if let (Ok(key), Some(value)) = (name.to_ascii_lowercase().parse(), environment.secret(name)) {
            builder = set(builder, key, value.expose().clone());
        }
    }
    builder
}

/// A builder for S3, and the source of its credentials. The URL's settings win over the variables.
fn amazon(url: &mut BucketUrl, environment: &Environment) -> BucketResult<(AmazonS3Builder, String)> {
    let mut builder = configured(AmazonS3Builder::new(), environment, "AWS_", AmazonS3Builder::with_config)
        .with_bucket_name(&url.name)
        .with_disable_bulk_delete(true);
    let setting = |key| builder.get_config_value(&key);
    // With only half of a pair, the builder would go on to the machine's role.
    let are_set = |keys: &[S3Key]| keys.iter().all(|key| setting(*key).is_some());
    let has_variables =
        are_set(&[S3Key::AccessKeyId]) || are_set(&[S3Key::WebIdentityTokenFile, S3Key::RoleArn]);
    let is_container = are_set(&[S3Key::ContainerCredentialsRelativeUri])
        || are_set(&[S3Key::ContainerCredentialsFullUri, S3Key::ContainerAuthorizationTokenFile]);
    let from_variables = setting(S3Key::S3Endpoint).or(setting(S3Key::Endpoint));
    url.endpoint = url.endpoint.take().or(from_variables);
    let mut region = url.region.clone().or(setting(S3Key::Region));
    let may_ask_metadata = url.endpoint.is_none()
        && !environment
            .secret("AWS_EC2_METADATA_DISABLED")
            .is_some_and(|flag| flag.expose().eq_ignore_ascii_case("true"));
    let credentials = if has_variables {
        "the credentials of the `AWS_*` variables".to_owned()
    } else if let Some(profile) = Profile::find(environment)? {
        let credentials = format!("the credentials of the AWS profile `{}`", profile.name);
        region = region.or(profile.region.clone());
        url.endpoint = url.endpoint.take().or(profile.endpoint.clone());
        builder = builder.with_credentials(Arc::new(profile));
        credentials
    } else if is_container || may_ask_metadata {
        "the credentials of this machine's role, since no `AWS_*` variable or profile has any".to_owned()
    } else {
        return Err(BucketError::NoCredentials);
    };
    for (key, value) in [(S3Key::Region, &region), (S3Key::S3Endpoint, &url.endpoint)] {
        if let Some(value) = value {
            builder = builder.with_config(key, value);
        }
    }
    Ok((builder, credentials))
}

fn google(url: &BucketUrl, environment: &Environment) -> GoogleCloudStorageBuilder {
    let builder = GoogleCloudStorageBuilder::new();
    let builder = configured(builder, environment, "GOOGLE_", GoogleCloudStorageBuilder::with_config);
    let builder = builder.with_bucket_name(&url.name);
    match &url.endpoint {
        Some(endpoint) => builder.with_base_url(endpoint),
        None => builder,
    }
}

fn azure(url: &mut BucketUrl, environment: &Environment) -> MicrosoftAzureBuilder {
    let builder = MicrosoftAzureBuilder::new();
    let mut builder = configured(builder, environment, "AZURE_", MicrosoftAzureBuilder::with_config)
        .with_container_name(&url.name);
    if let Some(endpoint) = &url.endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    match &url.account {
        Some(account) => builder = builder.with_account(account),
        None => url.account = builder.get_config_value(&object_store::azure::AzureConfigKey::AccountName),
    }
    builder
}
