//! The loop of a fold. It frees the lists of earlier rounds, so that copying a list in each round takes linear memory.

use super::Vm;
use crate::error::Result;
use crate::value::Value;

/// A list is copied out of its region once the garbage is this many times its size, which keeps the copying linear.
const GARBAGE_PER_BYTE: usize = 4;

impl Vm<'_> {
    /// Runs `round` for each item, with the result of the round before. The items must exist before the call.
    #[inline(always)]
    pub(crate) fn fold<T>(
        &mut self,
        initial: Value,
        items: impl IntoIterator<Item = T>,
        mut round: impl FnMut(&mut Self, Value, T) -> Result<Value>,
    ) -> Result<Value> {
        // A region can free all that was allocated since it began. That is tried once it holds more than `due` bytes.
        let mut region = self.heap.begin_region();
        let mut types = self.checks.mark();
        let mut due = self.frees_from;
        let result = items.into_iter().try_fold(initial, |before, item| {
            self.tick()?;
            let result = round(self, before, item)?;
            let Value::List(list) = result else { return Ok(result) };
            if self.heap.made_in(&region) <= due {
                return Ok(result);
            }
            let Some(copy) = self.heap.keep_only(&region, list) else {
                // The region cannot be freed. Keep its contents, and try again later with a new region.
                self.heap.end_region(&region, None);
                region = self.heap.begin_region();
                types = self.checks.mark();
                due = due.max(size_of_val(self.heap.list(list)) * GARBAGE_PER_BYTE);
                return Ok(result);
            };
            self.checks.release(types);
            due = self.frees_from.max(self.heap.made_in(&region) * GARBAGE_PER_BYTE);
            Ok(Value::List(copy))
        });
        self.heap.end_region(&region, None);
        result
    }
}
