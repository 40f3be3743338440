//! Size limits for templates.

use formwork_core_model::INPUT_DEPTH;

/// The limits of one template. A larger one is rejected with `input-too-large`, before it uses the memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The most bytes of text. The copies that YAML anchors and aliases make may have as many.
    pub max_bytes: usize,
    /// The deepest nesting of arrays and objects.
    pub max_depth: usize,
    /// The most values, counted after YAML aliases were expanded.
    pub max_nodes: usize,
    /// The most resources.
    pub max_resources: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_bytes: 16 << 20,
            // One less than the request that brings it.
            max_depth: INPUT_DEPTH - 1,
            max_nodes: 2_000_000,
            max_resources: 100_000,
        }
    }
}
