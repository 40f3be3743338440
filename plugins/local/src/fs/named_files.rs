//! Reads the files that a list names, so that a plan needs one call for a thousand of them.

use super::FileType;
use crate::fault::Fault;
use crate::local_type::{LocalContext, Page};
use formwork_model::Json;
use formwork_plugin::ListResult;

/// The list parameter that names the wanted files.
pub(super) const NATIVE_IDS: &str = "$nativeIds";

/// The size of the largest file in a page, in bytes.
const LARGEST_FILE: u64 = 64 << 10;
/// The bytes of content after which a page ends. Escaped as JSON, it still fits into a message.
const PAGE_BYTES: u64 = 1 << 20;

/// A page of the named files with their properties. Its token is the position of the next name.
///
/// Files that are large, missing or unreadable are left out. The caller reads each of those, and so learns why.
pub(super) fn page(context: &LocalContext, ids: &Json, page: Page<'_>) -> Result<ListResult, Fault> {
    let ids = ids.as_array().and_then(|ids| ids.iter().map(Json::as_str).collect::<Option<Vec<_>>>());
    let ids = ids.ok_or_else(|| Fault::invalid(format!("`{NATIVE_IDS}` must be an array of strings")))?;
    if page.parameters.len() > 1 {
        return Err(Fault::invalid(format!("`{NATIVE_IDS}` must be the only list parameter")));
    }
    let start = page.after.map_or(Ok(0), str::parse::<usize>);
    let start = start.map_err(|_| Fault::invalid(format!("the page token is not one for `{NATIVE_IDS}`")))?;
    let mut files = Vec::new();
    let mut bytes = 0;
    for (position, id) in ids.into_iter().enumerate().skip(start) {
        if position - start == page.limit || bytes >= PAGE_BYTES {
            return Ok(ListResult::detailed_page(files, Some(position.to_string())));
        }
        if let Ok(Some((path, found))) = FileType::find(context, id)
            && let size @ ..=LARGEST_FILE = found.status.size
            && let Ok(properties) = FileType::show(context, &path, found, None)
        {
            bytes += size;
            files.push((id.into(), properties));
        }
    }
    Ok(ListResult::detailed_page(files, None))
}
