//! Reads streams of server-sent events. The stream of an operation's events reconnects where it broke off.

use super::call::{collect, parse_response, with_time_limit};
use super::{AnswerBody, Client, ClientError, HttpMethod, TransportError, encode};
use crate::{OperationEnd, OperationEvent, WaitingFor};
use formwork_http::{Event, EventParser};
use formwork_rules::Backoff;
use http_body_util::BodyExt;
use hyper::header::{ACCEPT, HeaderName};
use serde::de::DeserializeOwned;
use std::collections::VecDeque;
use std::time::Duration;

/// The server sends something every ten seconds; after this long without a byte it is gone.
const SILENCE: Duration = Duration::from_secs(35);
/// How often a broken connection is opened again without an event in between.
const ATTEMPTS: u32 = 8;
/// The pauses between those attempts.
const BACKOFF: Backoff = Backoff::from_millis(100, 5_000);
/// How often a server that is unavailable is asked again, a second apart: longer than an operation waits for its database.
const UNAVAILABLE_ATTEMPTS: u32 = 360;
/// The most bytes of one event.
const MAX_FRAME: usize = 4 << 20;
/// The most bytes of an error answer.
const MAX_ERROR: usize = 1 << 20;

/// An item of an operation's stream.
#[derive(Clone, Debug, PartialEq)]
pub enum StreamItem {
    /// An event of the operation or of one of its steps.
    Event(OperationEvent),
    /// There was no event for a while. These steps are waiting.
    Waiting(Vec<WaitingFor>),
    /// The operation has ended. This is the last item.
    End(OperationEnd),
}

/// The events of an operation, each exactly once and in order.
pub struct OperationStream {
    client: Client,
    operation: String,
    after: u64,
    connection: Option<Connection>,
    failures: u32,
    ended: bool,
}

struct Connection {
    body: AnswerBody,
    parser: Parser,
}

impl Connection {
    /// The next event; `None` once the server has closed the connection.
    async fn next(&mut self, endpoint: &str) -> Result<Option<Event>, TransportError> {
        loop {
            if let Some(event) = self.parser.complete.pop_front() {
                return Ok(Some(event));
            }
            let frame = tokio::time::timeout(SILENCE, self.body.frame()).await;
            let Some(frame) = frame.map_err(|_| TransportError::Timeout { after: SILENCE })? else {
                return Ok(None);
            };
            let frame =
                frame.map_err(|source| TransportError::Broken { endpoint: endpoint.to_owned(), source })?;
            if let Ok(data) = frame.into_data() {
                self.parser.push(&data)?;
            }
        }
    }
}

impl Client {
    /// Follows an operation from after a cursor (0: from its beginning) to its end. A connection
    /// that breaks is opened again where it broke off.
    pub fn follow_operation(&self, id: &str, after: u64) -> OperationStream {
        OperationStream {
            client: self.clone(),
            operation: id.to_owned(),
            after,
            connection: None,
            failures: 0,
            ended: false,
        }
    }
}

/// The server-sent events that answer one request. It is never sent again.
pub struct Events {
    connection: Connection,
    endpoint: String,
}

impl Client {
    /// Posts a body to a route that answers with server-sent events.
    ///
    /// # Errors
    /// The server refuses, or cannot be reached.
    pub async fn post_for_events(
        &self,
        path: &str,
        query: &[(&str, &str)],
        body: &formwork_model::Json,
    ) -> Result<Events, ClientError> {
        let call = self.call(HttpMethod::Post, path).query(query.iter().copied()).body(body);
        let response = call.header(ACCEPT, "text/event-stream".to_owned()).send().await?;
        Ok(Events { connection: into_event_stream(self, response).await?, endpoint: self.authority.clone() })
    }
}

impl Events {
    /// The `data` of the next event; `None` once the server has ended the stream.
    ///
    /// # Errors
    /// The connection broke, or was silent for too long.
    pub async fn next(&mut self) -> Result<Option<String>, TransportError> {
        Ok(self.connection.next(&self.endpoint).await?.map(|event| event.data))
    }
}

impl OperationStream {
    /// The cursor after the last event that was given out.
    pub fn after(&self) -> u64 {
        self.after
    }

    /// The next item; `None` after the end. A broken connection is opened again.
    ///
    /// # Errors
    /// The server's error, or a transport error once reconnecting has failed several times in a row. A server that
    /// answers 502, 503 or 504 is retried for six minutes.
    pub async fn next(&mut self) -> Result<Option<StreamItem>, ClientError> {
        let mut unavailable = 0;
        while !self.ended {
            match self.attempt().await {
                Err(error) if is_unavailable(&error) && unavailable < UNAVAILABLE_ATTEMPTS => {
                    unavailable += 1;
                    self.failures = 0;
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                Ok(Some(item)) => return Ok(Some(item)),
                Ok(None) => self.connection = None,
                Err(ClientError::Transport(error)) => {
                    self.connection = None;
                    self.failures += 1;
                    if self.failures >= ATTEMPTS {
                        return Err(error.into());
                    }
                    tokio::time::sleep(BACKOFF.delay(self.failures)).await;
                }
                Err(refused) => return Err(refused),
            }
        }
        Ok(None)
    }

    /// Reads the next item from the current connection, and opens one first if there is none. `None` if the server has
    /// closed it.
    async fn attempt(&mut self) -> Result<Option<StreamItem>, ClientError> {
        let connection = match &mut self.connection {
            Some(connection) => connection,
            none => none.insert(open(&self.client, &self.operation, self.after).await?),
        };
        while let Some(event) = connection.next(&self.client.authority).await? {
            let Some(item) = stream_item(&event)? else { continue };
            match &item {
                // Skip the events that the server sends again after a reconnect.
                StreamItem::Event(event) if event.sequence <= self.after => continue,
                StreamItem::Event(event) => {
                    self.after = event.sequence;
                    self.failures = 0;
                }
                StreamItem::Waiting(_) => self.failures = 0,
                StreamItem::End(_) => self.ended = true,
            }
            return Ok(Some(item));
        }
        // There was no `end` event: the server is stopping, or limits how long streams last.
        self.failures += 1;
        if self.failures >= ATTEMPTS {
            return Err(TransportError::Stream.into());
        }
        Ok(None)
    }
}

/// Whether the server, or a load balancer in front of it, says to come back later.
fn is_unavailable(error: &ClientError) -> bool {
    let status = match error {
        ClientError::Api(error) => error.status,
        ClientError::Transport(
            TransportError::NotJson { status, .. } | TransportError::Unexpected { status, .. },
        ) => *status,
        ClientError::Transport(_) => return false,
    };
    matches!(status, 502..=504)
}

/// Opens the stream of an operation's events after the cursor `after`.
async fn open(client: &Client, operation: &str, after: u64) -> Result<Connection, ClientError> {
    let call = client
        .call(HttpMethod::Get, format!("/operations/{}/events", encode::component(operation)))
        .header(ACCEPT, "text/event-stream".to_owned())
        .header(HeaderName::from_static("last-event-id"), after.to_string());
    into_event_stream(client, with_time_limit(Some(SILENCE), call.send()).await?).await
}

/// The stream that a response begins, or the error that it holds.
async fn into_event_stream(
    client: &Client,
    response: hyper::Response<AnswerBody>,
) -> Result<Connection, ClientError> {
    let status = response.status().as_u16();
    if status != 200 {
        let bytes = collect(response.into_body(), MAX_ERROR, &client.authority).await?;
        parse_response(status, &bytes)?;
        return Err(TransportError::Unexpected { status, source: None }.into());
    }
    Ok(Connection { body: response.into_body(), parser: Parser::default() })
}

/// The events that have arrived, and the one that is arriving.
#[derive(Debug, Default)]
struct Parser {
    events: EventParser,
    complete: VecDeque<Event>,
}

impl Parser {
    /// Consumes received bytes. An event has a size limit.
    fn push(&mut self, bytes: &[u8]) -> Result<(), TransportError> {
        self.complete.extend(self.events.feed(bytes));
        if self.events.pending_bytes() > MAX_FRAME {
            return Err(TransportError::Stream);
        }
        Ok(())
    }
}

/// Decodes an event of an operation's stream. `None` if it is of an unknown kind.
fn stream_item(Event { name, data }: &Event) -> Result<Option<StreamItem>, TransportError> {
    match name.as_str() {
        "" | "message" => decoded(data).map(StreamItem::Event).map(Some),
        "waiting" => decoded(data).map(StreamItem::Waiting).map(Some),
        "end" => decoded(data).map(StreamItem::End).map(Some),
        _ => Ok(None),
    }
}

fn decoded<T: DeserializeOwned>(data: &str) -> Result<T, TransportError> {
    serde_json::from_str(data).map_err(|_| TransportError::Stream)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frames(chunks: &[&str]) -> Vec<Event> {
        let mut parser = Parser::default();
        for chunk in chunks {
            parser.push(chunk.as_bytes()).expect("well formed");
        }
        parser.complete.into()
    }

    fn frame(event: &str, data: &str) -> Event {
        Event { name: event.to_owned(), data: data.to_owned() }
    }

    #[test]
    fn frames_are_found_however_the_bytes_arrive() {
        let text = "id: 1\ndata: {\"a\":\ndata: 1}\n\n: heartbeat\n\nevent: waiting\r\ndata:[]\r\n\r\n";
        let expected = [frame("", "{\"a\":\n1}"), frame("waiting", "[]")];
        assert_eq!(frames(&[text]), expected);
        let bytes: Vec<String> = text.chars().map(String::from).collect();
        assert_eq!(frames(&bytes.iter().map(String::as_str).collect::<Vec<_>>()), expected);
    }

    #[test]
    fn an_unfinished_frame_is_not_given_out() {
        assert_eq!(frames(&["data: 1\n\ndata: 2\n"]), [frame("", "1")]);
    }

    #[test]
    fn a_frame_without_end_is_refused_before_it_costs_memory() {
        let mut parser = Parser::default();
        let chunk = vec![b'a'; 1 << 16];
        let refused = (0..=MAX_FRAME / chunk.len()).find_map(|_| parser.push(&chunk).err());
        assert!(matches!(refused, Some(TransportError::Stream)));
    }

    #[test]
    fn unknown_kinds_are_passed_over_and_broken_data_is_an_error() {
        assert!(matches!(stream_item(&frame("news", "{}")), Ok(None)));
        assert!(matches!(stream_item(&frame("end", "{}")), Err(TransportError::Stream)));
    }
}
