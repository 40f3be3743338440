//! A stand-in for AWS Systems Manager on loopback, which answers after a delay and can throttle.
//!
//! An emulator would take the processor from the tools that are measured. This has a sleeping thread for each
//! connection, so it costs little even in a debug build.

use serde_json::{Value, json};
use std::collections::HashMap;
use std::io::{self, BufRead, BufReader, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// The connections that may wait to be accepted. Any more would wait a second for a retransmission.
const BACKLOG: u32 = 1024;
const IDENTITY: &str = "<GetCallerIdentityResponse><GetCallerIdentityResult><Account>123456789012</Account>\
    <UserId>u</UserId><Arn>arn:aws:iam::123456789012:user/u</Arn></GetCallerIdentityResult></GetCallerIdentityResponse>";

/// The speed of the service. The default answers at once, without a limit.
#[derive(Clone, Copy, Default)]
pub(super) struct Speed {
    pub(super) latency: Duration,
    /// The rate above which it throttles. It allows a burst of one second's requests.
    pub(super) requests_per_second: Option<u32>,
}

/// The requests since [`Service::begin`].
#[derive(Clone, Copy, Default)]
pub(super) struct Traffic {
    /// All of them, with the throttled ones.
    pub(super) requests: usize,
    pub(super) throttled: usize,
    pub(super) most_in_flight: usize,
    /// The time until the first request about a parameter. In a create, the tool has started and planned by then.
    pub(super) start: Option<Duration>,
}

/// A service with its own parameters. It listens until the process ends.
pub(super) struct Service {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

struct State {
    speed: Speed,
    traffic: Traffic,
    in_flight: usize,
    /// The token bucket, and when it was last filled.
    tokens: f64,
    filled_at: Instant,
    began_at: Instant,
    parameters: HashMap<String, Value>,
    /// The extra time that the writes of some parameters take.
    delays: HashMap<String, Duration>,
    /// How often each parameter was read since the measurement began.
    reads: HashMap<String, usize>,
}

struct Request {
    /// The operation of SSM. A request without one asks STS for the caller's identity.
    action: Option<String>,
    body: Vec<u8>,
}

impl Service {
    pub(super) fn start() -> io::Result<Self> {
        let listener = listen()?;
        let state = Arc::new(Mutex::new(State::new()));
        let service = Self { address: listener.local_addr()?, state: Arc::clone(&state) };
        thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let state = Arc::clone(&state);
                // The client ends each connection, which is an error here.
                thread::spawn(move || drop(serve(&socket, &state)));
            }
        });
        Ok(service)
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The variables that point the AWS provider at it. Add them to a closed environment.
    pub(super) fn variables(&self) -> [(&'static str, String); 3] {
        [
            ("AWS_ENDPOINT_URL", self.url()),
            ("AWS_ACCESS_KEY_ID", "test".to_owned()),
            ("AWS_SECRET_ACCESS_KEY", "test".to_owned()),
        ]
    }

    /// Starts a measurement, with no traffic and a full bucket.
    pub(super) fn begin(&self, speed: Speed) {
        lock(&self.state).begin(speed);
    }

    /// Makes each write of a parameter take longer.
    pub(super) fn delay_writes(&self, name: String, delay: Duration) {
        lock(&self.state).delays.insert(name, delay);
    }

    pub(super) fn traffic(&self) -> Traffic {
        lock(&self.state).traffic
    }

    /// The number of reads of the parameter that was read least.
    pub(super) fn fewest_reads(&self) -> usize {
        let state = lock(&self.state);
        let reads = state.parameters.keys().map(|name| state.reads.get(name).copied().unwrap_or_default());
        reads.min().unwrap_or_default()
    }

    /// The value of each parameter, by its name.
    pub(super) fn values(&self) -> HashMap<String, String> {
        let state = lock(&self.state);
        let value_of = |parameter: &Value| parameter["Value"].as_str().unwrap_or_default().to_owned();
        state.parameters.iter().map(|(name, parameter)| (name.clone(), value_of(parameter))).collect()
    }
}

/// Binds through tokio, because the standard library's backlog is fixed at 128.
fn listen() -> io::Result<TcpListener> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let _context = runtime.enter();
    let socket = tokio::net::TcpSocket::new_v4()?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    let listener = socket.listen(BACKLOG)?.into_std()?;
    listener.set_nonblocking(false)?;
    Ok(listener)
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Answers the requests of one connection, each after the latency, until the client closes it.
fn serve(mut socket: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let mut reader = BufReader::new(socket);
    loop {
        let request = Request::read(&mut reader)?;
        let body =
            if request.action.is_some() { serde_json::from_slice(&request.body)? } else { Value::Null };
        let latency = lock(state).arrive(request.action.as_deref(), &body);
        thread::sleep(latency);
        lock(state).in_flight -= 1;
        let (status, text) = match &request.action {
            Some(action) => {
                let (status, answer) = lock(state).answer(action, &body, Instant::now());
                (status, answer.to_string())
            }
            None => (200, IDENTITY.to_owned()),
        };
        let response = format!("HTTP/1.1 {status} -\r\ncontent-length: {}\r\n\r\n{text}", text.len());
        socket.write_all(response.as_bytes())?;
    }
}

impl Request {
    /// Reads one HTTP request, of whose headers only the length and the operation matter.
    fn read(reader: &mut impl BufRead) -> io::Result<Self> {
        let mut request = Self { action: None, body: Vec::new() };
        let mut line = String::new();
        while line != "\r\n" {
            line.clear();
            if reader.read_line(&mut line)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let Some((name, value)) = line.split_once(':') else { continue };
            if name.eq_ignore_ascii_case("content-length") {
                request.body = vec![0; value.trim().parse().map_err(io::Error::other)?];
            } else if name.eq_ignore_ascii_case("x-amz-target") {
                request.action = value.trim().rsplit('.').next().map(str::to_owned);
            }
        }
        reader.read_exact(&mut request.body)?;
        Ok(request)
    }
}

impl State {
    fn new() -> Self {
        Self {
            speed: Speed::default(),
            traffic: Traffic::default(),
            in_flight: 0,
            tokens: 0.0,
            filled_at: Instant::now(),
            began_at: Instant::now(),
            parameters: HashMap::new(),
            delays: HashMap::new(),
            reads: HashMap::new(),
        }
    }

    /// Sets the speed, resets the traffic and fills the token bucket.
    fn begin(&mut self, speed: Speed) {
        self.speed = speed;
        self.traffic = Traffic::default();
        self.reads.clear();
        self.tokens = f64::from(speed.requests_per_second.unwrap_or_default());
        self.filled_at = Instant::now();
        self.began_at = self.filled_at;
    }

    /// Counts a request, and returns how long it waits.
    fn arrive(&mut self, action: Option<&str>, body: &Value) -> Duration {
        self.in_flight += 1;
        self.traffic.requests += 1;
        self.traffic.most_in_flight = self.traffic.most_in_flight.max(self.in_flight);
        if action.is_some() && self.traffic.start.is_none() {
            self.traffic.start = Some(self.began_at.elapsed());
        }
        let written = body["Name"].as_str().filter(|_| action == Some("PutParameter"));
        let delay = written.and_then(|name| self.delays.get(name));
        self.speed.latency + delay.copied().unwrap_or_default()
    }

    /// Refills the token bucket and takes a token. Returns false if the request is to be throttled.
    fn admit(&mut self, now: Instant) -> bool {
        let Some(rate) = self.speed.requests_per_second.map(f64::from) else { return true };
        self.tokens = rate.min(self.tokens + now.duration_since(self.filled_at).as_secs_f64() * rate);
        self.filled_at = now;
        if self.tokens < 1.0 {
            return false;
        }
        self.tokens -= 1.0;
        true
    }

    /// The status and the body of the response to an operation.
    fn answer(&mut self, action: &str, body: &Value, now: Instant) -> (u16, Value) {
        if !self.admit(now) {
            self.traffic.throttled += 1;
            return error("ThrottlingException", "Rate exceeded");
        }
        let name = body["Name"].as_str().unwrap_or_default();
        let found = match action {
            "PutParameter" => return self.put(name, body),
            "DescribeParameters" => return (200, json!({ "Parameters": self.describe(body) })),
            "ListTagsForResource" => return (200, json!({ "TagList": [] })),
            "GetParameter" => {
                *self.reads.entry(name.to_owned()).or_default() += 1;
                self.parameters.get(name).cloned()
            }
            "DeleteParameter" => self.parameters.remove(name),
            _ => return error("UnknownOperationException", action),
        };
        match found {
            Some(parameter) => (200, json!({ "Parameter": parameter })),
            None => error("ParameterNotFound", name),
        }
    }

    /// Handles `PutParameter`.
    fn put(&mut self, name: &str, body: &Value) -> (u16, Value) {
        let old_version = self.parameters.get(name).and_then(|parameter| parameter["Version"].as_u64());
        if old_version.is_some() && body["Overwrite"] != true {
            return error("ParameterAlreadyExists", name);
        }
        let version = old_version.unwrap_or_default() + 1;
        let parameter = json!({
            "Name": name, "Value": body["Value"], "Type": body["Type"], "Version": version, "DataType": "text",
            "Tier": "Standard", "ARN": format!("arn:aws:ssm:us-east-1:123456789012:parameter{name}"),
            "Description": body["Description"],
        });
        self.parameters.insert(name.to_owned(), parameter);
        (200, json!({ "Version": version }))
    }

    /// The parameters that the filters of a `DescribeParameters` request name.
    fn describe(&self, body: &Value) -> Vec<&Value> {
        let filters = body["ParameterFilters"].as_array().into_iter().flatten();
        let names = filters.filter_map(|filter| filter["Values"].as_array()).flatten();
        names.filter_map(|name| self.parameters.get(name.as_str()?)).collect()
    }
}

fn error(kind: &str, message: &str) -> (u16, Value) {
    (400, json!({ "__type": kind, "message": message }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;
    use std::net::Shutdown;

    #[test]
    fn a_limit_admits_a_burst_and_then_its_rate() {
        let mut state = State::new();
        state.begin(Speed { latency: Duration::ZERO, requests_per_second: Some(50) });
        let start = state.filled_at;
        for (millis, admitted) in [(0, 50), (500, 25), (60_000, 50)] {
            let now = start + Duration::from_millis(millis);
            let statuses = (0..100).map(|_| state.answer("ListTagsForResource", &Value::Null, now).0);
            assert_eq!(statuses.filter(|status| *status == 200).count(), admitted);
        }
        assert_eq!(state.traffic.throttled, 175);
    }

    #[test]
    fn one_connection_takes_several_requests_and_a_second_create_fails() {
        let service = Service::start().unwrap();
        let mut socket = TcpStream::connect(service.address).unwrap();
        for value in ["first", "second"] {
            let body = json!({ "Name": "/p", "Value": value, "Type": "String" }).to_string();
            let head = "POST / HTTP/1.1\r\nX-Amz-Target: AmazonSSM.PutParameter";
            write!(socket, "{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
        }
        socket.shutdown(Shutdown::Write).unwrap();
        let mut responses = String::new();
        socket.read_to_string(&mut responses).unwrap();
        assert!(responses.contains("ParameterAlreadyExists"), "{responses}");
        assert_eq!(service.values(), HashMap::from([("/p".to_owned(), "first".to_owned())]));
        assert_eq!(service.traffic().requests, 2);
    }
}
