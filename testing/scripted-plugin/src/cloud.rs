//! The objects of a scripted plugin, and the settings that hold for all of its calls.

use formwork_model::{Json, NativeId, TypeName};
use formwork_plugin::{
    Contents, ContentsRequest, LabelConfig, ListRequest, ListResult, MatchFilter, OperationErrorCode,
    PluginError, Review, ReviewRequest, Scope,
};
use std::collections::BTreeMap;

/// The message of calls that fail with [`Cloud::refusal`].
pub(crate) const REFUSAL: &str = "not now";

/// A function that answers a list call in the plugin's place, or returns `None` to leave it to the plugin.
pub type ListHook = Box<dyn FnMut(&ListRequest) -> Option<Result<ListResult, PluginError>> + Send>;

/// A function that reviews a change, or returns `None` for a review that never ends.
pub type ReviewHook = fn(&ReviewRequest) -> Option<Review>;

/// A function that gives the scope of a target with this configuration.
pub type ScopeHook = Box<dyn Fn(&Json) -> Result<Scope, PluginError> + Send>;

/// A function that finds the contents of deleted objects.
pub type ContentsHook = fn(&ContentsRequest) -> Result<Vec<Contents>, PluginError>;

/// The objects and settings of a plugin. A test may change them between calls.
#[derive(Default)]
pub struct Cloud {
    /// The objects. One whose properties are null is listed, but is gone when it is read.
    pub objects: BTreeMap<NativeId, Json>,
    /// The type under which an object is listed. An object without an entry is listed under every type.
    pub types: BTreeMap<NativeId, TypeName>,
    /// The property that becomes a new object's id. Without one, the ids are `object-1`, `object-2` and so on.
    pub id_property: Option<&'static str>,
    /// Set if it stands for a Terraform provider.
    pub provider_version: Option<&'static str>,
    /// Calls per second; 0 is no limit.
    pub rate: u32,
    /// The error with which all reads and lists fail.
    pub refusal: Option<OperationErrorCode>,
    /// The number of calls so far, without reviews.
    pub calls: usize,
    /// The most objects on a page, if that is fewer than the caller asks for.
    pub max_page_size: Option<usize>,
    /// The list parameter without which nothing is listed.
    pub lists_below: Option<&'static str>,
    /// Whether pages include the properties of their objects.
    pub lists_properties: bool,
    /// The first to be asked for each page.
    pub on_list: Option<ListHook>,
    /// The problem that it finds in every declaration that it validates.
    pub problem: Option<&'static str>,
    /// The reviewer of changes. Without one, there are no objections.
    pub review: Option<ReviewHook>,
    /// The source of scopes. Without one, they are empty.
    pub on_scope: Option<ScopeHook>,
    /// The finder of contents. Without one, the plugin says nothing about them.
    pub contents: Option<ContentsHook>,
    /// The property that names a file to upload. A write reads that, or the private copy that it is given.
    pub upload_property: Option<&'static str>,
    /// The contents that were uploaded, in order.
    pub uploaded: Vec<String>,
    /// How discovery labels objects.
    pub labels: LabelConfig,
    /// The objects that discovery skips.
    pub filters: Vec<MatchFilter>,
}

impl Cloud {
    /// Uploads the file of a write, if it has one. Returns the properties without the path of its copy.
    pub(crate) fn upload(&mut self, mut properties: Json) -> Json {
        let Some(property) = self.upload_property else { return properties };
        let copies = properties.as_object_mut().and_then(|members| members.shift_remove("$copies"));
        if let Some(path) = copies.as_ref().unwrap_or(&properties)[property].as_str() {
            self.uploaded.push(std::fs::read_to_string(path).unwrap_or_default());
        }
        properties
    }

    /// Lists the objects of a type whose properties equal the list parameters. A page token is the next page's first id.
    pub(crate) fn list(&mut self, request: &ListRequest) -> Result<ListResult, PluginError> {
        self.calls += 1;
        if let Some(answer) = self.on_list.as_mut().and_then(|hook| hook(request)) {
            return answer;
        }
        if let Some(code) = self.refusal {
            return Ok(ListResult::failure(code, REFUSAL));
        }
        let first = NativeId::from(request.page_token.clone().unwrap_or_default());
        let mut rest = self.objects.range(first..).filter(|(id, object)| {
            self.types.get(*id).is_none_or(|listed| *listed == request.resource_type)
                && self.lists_below.is_none_or(|name| request.list_parameters.contains_key(name))
                && request.list_parameters.iter().all(|(name, value)| object[name] == *value)
        });
        let size = self.max_page_size.unwrap_or(usize::MAX).min(request.page_size as usize);
        let objects = rest.by_ref().take(size).map(|(id, object)| (id.clone(), object.clone())).collect();
        let mut page = ListResult::detailed_page(objects, rest.next().map(|(id, _)| id.to_string()));
        page.resource_properties.retain(|_, _| self.lists_properties);
        Ok(page)
    }
}
