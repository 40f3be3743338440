//! Reads server-sent events from pieces of a body. No I/O.

use std::time::Duration;

/// Collects the `data` of each event, and what is needed to resume the stream. Names and comments are dropped.
#[derive(Debug, Default)]
pub(crate) struct Events {
    line: Vec<u8>,
    data: Option<String>,
    /// Whether the last byte was a carriage return, which a line feed may follow in the next piece.
    after_return: bool,
    /// The id of the event that is arriving.
    id: Option<String>,
    /// The id of the last complete event.
    pub(crate) last_id: Option<String>,
    /// The pause that the server asks for before a new connection.
    pub(crate) retry: Option<Duration>,
}

impl Events {
    /// Consumes the next piece of the body, and returns the data of each event that it completes.
    pub(crate) fn feed(&mut self, piece: &[u8]) -> Vec<String> {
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

    /// Drops an unfinished event, which the next connection sends again.
    pub(crate) fn reconnect(&mut self) {
        *self = Self { last_id: self.last_id.take(), retry: self.retry, ..Self::default() };
    }

    /// Processes the buffered line. An empty line ends the event, whose data is then returned.
    fn end_line(&mut self) -> Option<String> {
        if self.line.is_empty() {
            if let Some(id) = self.id.take() {
                self.last_id = (!id.is_empty()).then_some(id);
            }
            return self.data.take().filter(|data| !data.is_empty());
        }
        let line = String::from_utf8_lossy(&self.line);
        let (field, value) = line.split_once(':').unwrap_or_default();
        let value = value.strip_prefix(' ').unwrap_or(value);
        match field {
            "data" => match &mut self.data {
                Some(data) => data.extend(["\n", value]),
                None => self.data = Some(value.to_owned()),
            },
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

    #[test]
    fn events_are_the_same_wherever_the_body_is_split() {
        let body =
            ": hello\r\nevent: a\r\ndata: één\r\ndata:two\r\n\r\nid: 1\ndata:\n\ndata: 3\r\rdata: unfinished";
        for at in 0..body.len() {
            let mut events = Events::default();
            let (first, second) = body.as_bytes().split_at(at);
            assert_eq!([events.feed(first), events.feed(second)].concat(), ["één\ntwo", "3"], "{at}");
        }
    }

    #[test]
    fn a_stream_resumes_after_its_last_complete_event() {
        let mut events = Events::default();
        assert!(events.feed(b"id: 1\nretry: 20\ndata:\n\nid: 2\ndata: cut\ndata: o").is_empty());
        events.reconnect();
        assert_eq!((events.last_id.as_deref(), events.retry), (Some("1"), Some(Duration::from_millis(20))));
        assert_eq!(events.feed(b"data: whole\n\n"), ["whole"]);
        assert_eq!(events.last_id.as_deref(), Some("1"));
    }
}
