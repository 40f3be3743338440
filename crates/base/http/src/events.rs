//! Reads server-sent events from pieces of a body. No I/O.

use std::time::Duration;

/// A server-sent event that has data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The kind of event; empty if the server names none.
    pub name: String,
    /// Its lines of data, joined by line feeds.
    pub data: String,
}

/// Collects the events of a stream, and what is needed to resume it. Comments and unknown fields are dropped.
#[derive(Debug, Default)]
pub struct EventParser {
    line: Vec<u8>,
    name: String,
    data: Option<String>,
    /// Whether the last byte was a carriage return, which a line feed may follow in the next piece.
    after_return: bool,
    /// The id of the event that is arriving.
    id: Option<String>,
    /// The id of the last complete event.
    pub last_id: Option<String>,
    /// The pause that the server asks for before a new connection.
    pub retry: Option<Duration>,
}

impl EventParser {
    /// Consumes the next piece of the body, and returns each event that it completes.
    pub fn feed(&mut self, piece: &[u8]) -> Vec<Event> {
        let mut complete = Vec::new();
        for &byte in piece {
            let after_return = std::mem::replace(&mut self.after_return, byte == b'\r');
            match byte {
                b'\n' if after_return => {}
                b'\n' | b'\r' => complete.extend(self.end_line()),
                byte => self.line.push(byte),
            }
        }
        complete
    }

    /// The bytes of the unfinished event, which the caller can limit.
    pub fn pending_bytes(&self) -> usize {
        self.line.len() + self.data.as_ref().map_or(0, String::len)
    }

    /// Drops an unfinished event, which the next connection sends again.
    pub fn reconnect(&mut self) {
        *self = Self { last_id: self.last_id.take(), retry: self.retry, ..Self::default() };
    }

    /// Processes the buffered line. An empty line ends the event, which is then returned.
    fn end_line(&mut self) -> Option<Event> {
        if self.line.is_empty() {
            if let Some(id) = self.id.take() {
                self.last_id = (!id.is_empty()).then_some(id);
            }
            let name = std::mem::take(&mut self.name);
            return self.data.take().filter(|data| !data.is_empty()).map(|data| Event { name, data });
        }
        let line = String::from_utf8_lossy(&self.line);
        let (field, value) = line.split_once(':').unwrap_or_default();
        let value = value.strip_prefix(' ').unwrap_or(value);
        match field {
            "data" => match &mut self.data {
                Some(data) => data.extend(["\n", value]),
                None => self.data = Some(value.to_owned()),
            },
            "event" => value.clone_into(&mut self.name),
            "id" => self.id = Some(value.to_owned()),
            "retry" => self.retry = value.parse().ok().map(Duration::from_millis).or(self.retry),
            _ => {}
        }
        self.line.clear();
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(name: &str, data: &str) -> Event {
        Event { name: name.to_owned(), data: data.to_owned() }
    }

    #[test]
    fn events_are_the_same_wherever_the_body_is_split() {
        let body =
            ": hello\r\nevent: a\r\ndata: één\r\ndata:two\r\n\r\nid: 1\ndata:\n\ndata: 3\r\rdata: unfinished";
        for at in 0..body.len() {
            let mut events = EventParser::default();
            let (first, second) = body.as_bytes().split_at(at);
            assert_eq!(
                [events.feed(first), events.feed(second)].concat(),
                [event("a", "één\ntwo"), event("", "3")],
                "{at}"
            );
        }
    }

    #[test]
    fn a_stream_resumes_after_its_last_complete_event() {
        let mut events = EventParser::default();
        assert!(events.feed(b"id: 1\nretry: 20\ndata:\n\nid: 2\ndata: cut\ndata: o").is_empty());
        events.reconnect();
        assert_eq!((events.last_id.as_deref(), events.retry), (Some("1"), Some(Duration::from_millis(20))));
        assert_eq!(events.feed(b"data: whole\n\n"), [event("", "whole")]);
        assert_eq!(events.last_id.as_deref(), Some("1"));
    }
}
