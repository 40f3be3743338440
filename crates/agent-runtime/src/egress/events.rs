//! Reads server-sent events from pieces of a body. No I/O.

/// Collects the `data` of each event. Names, ids and comments are dropped.
#[derive(Debug, Default)]
pub(crate) struct Events {
    line: Vec<u8>,
    data: Option<String>,
    after_return: bool,
}

impl Events {
    /// The events that this piece completes.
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

    fn end_line(&mut self) -> Option<String> {
        if self.line.is_empty() {
            return self.data.take().filter(|data| !data.is_empty());
        }
        if let Some(value) = self.line.strip_prefix(b"data:") {
            let value = String::from_utf8_lossy(value.strip_prefix(b" ").unwrap_or(value));
            match &mut self.data {
                Some(data) => data.extend(["\n", &value]),
                None => self.data = Some(value.into_owned()),
            }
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
            let (mut events, (first, second)) = (Events::default(), body.as_bytes().split_at(at));
            assert_eq!([events.feed(first), events.feed(second)].concat(), ["één\ntwo", "3"], "{at}");
        }
    }
}
