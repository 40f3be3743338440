//! Downloads for Pkl: implements [`pkl_project::Client`] with Formwork's HTTP client.
//!
//! It lives here because the crates under `pkl/` depend on nothing outside that folder.

mod headers;

pub use headers::Header;

use formwork_http::{
    DownloadError, DownloadFailure, Error, Limits, Proxies, Roots, Url, parse_url, with_causes,
};
use pkl_project::{Client, FetchError, Rewrite};
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// How long a download may take, redirects and body included.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The settings of a client.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// PEM files, or directories of them, to trust instead of the system's certificate authorities.
    pub authorities: Vec<PathBuf>,
    /// The proxies.
    pub proxies: Proxies,
    /// How long a download may take; two minutes by default. A download also ends at the deadline of
    /// the evaluation that needs it.
    pub timeout: Option<Duration>,
    /// Further headers.
    pub headers: Vec<Header>,
}

/// Downloads over HTTP and HTTPS.
#[derive(Debug)]
pub struct HttpClient {
    options: Options,
    /// Built at the first download, since most evaluations have none.
    client: OnceLock<Result<formwork_http::Client, String>>,
}

impl HttpClient {
    /// A client with these settings. It reads no certificates until it downloads something.
    pub fn new(options: Options) -> Self {
        Self { options, client: OnceLock::new() }
    }

    /// Creates the HTTP client, and reads the configured certificate authorities.
    fn build(&self) -> Result<formwork_http::Client, String> {
        let roots = match self.options.authorities.as_slice() {
            [] => Roots::default(),
            paths => Roots::read(paths).map_err(|error| {
                format!("Cannot read the CA certificates at `{}`.\n{}", error.path.display(), error.source)
            })?,
        };
        Ok(formwork_http::Client::new(self.options.proxies.clone(), roots))
    }

    /// The time at which a download that starts now must end: after its own limit, or with the running evaluation.
    fn deadline(&self) -> Instant {
        let own = Instant::now() + self.options.timeout.unwrap_or(TIMEOUT);
        pkl_core::host::deadline().map_or(own, |evaluation| evaluation.min(own))
    }
}

impl Client for HttpClient {
    fn get(&self, url: &str, limit: u64) -> Result<Vec<u8>, FetchError> {
        self.get_rewriting(url, limit, &|_| None)
    }

    /// Downloads at most `limit` bytes, and blocks until that is done. `rewrite` may replace the target of each
    /// redirect.
    fn get_rewriting(&self, url: &str, limit: u64, rewrite: &Rewrite<'_>) -> Result<Vec<u8>, FetchError> {
        let failed = |reason: String| FetchError::Failed { url: url.to_owned(), reason };
        let client = self.client.get_or_init(|| self.build()).clone().map_err(failed)?;
        let parsed = parse_url(url).ok_or_else(|| failed("It is not a valid HTTP URL.".to_owned()))?;
        let max_body = usize::try_from(limit).unwrap_or(usize::MAX);
        let limits = Limits { deadline: self.deadline().into(), max_body };
        let headers = |url: &Url| headers::for_url(&self.options.headers, url);
        let body = block_on(client.download(parsed, limits, headers, |url| rewrite(url.as_str())))
            .map_err(|error| failed(error.to_string()))?;
        body.map(Vec::from).map_err(|error| fetch_error(error, limit))
    }
}

/// Runs a future on a thread of its own: the caller may be inside a runtime, where no other can start.
fn block_on<T: Send>(work: impl Future<Output = T> + Send) -> std::io::Result<T> {
    let run = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let output = runtime.block_on(work);
        // Dropping it would wait for a name lookup that has outlived the deadline.
        runtime.shutdown_background();
        Ok(output)
    };
    std::thread::scope(|scope| {
        scope.spawn(run).join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// The failure, worded as the official evaluator words it where that has a message for it.
fn fetch_error(DownloadError { url, failure }: DownloadError, limit: u64) -> FetchError {
    let reason = match failure {
        DownloadFailure::Status(status) => return FetchError::Status { status: status.as_u16(), url },
        DownloadFailure::Request(Error::TooLarge { .. }) => return FetchError::TooLong { url, limit },
        DownloadFailure::Request(Error::Connect { proxy, source }) => {
            let parsed = Url::parse(&url).ok();
            let host = parsed.as_ref().and_then(Url::host_str).unwrap_or_default();
            let through = proxy.map_or_default(|proxy| format!(" through the proxy `{proxy}`"));
            format!("Error connecting to host `{host}`{through}.\n{}", with_causes(&source))
        }
        other => with_causes(&other),
    };
    FetchError::Failed { url, reason }
}
