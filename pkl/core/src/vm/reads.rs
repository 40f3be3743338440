//! Evaluates `import`, `import*`, `read`, `read?` and `read*`, and caches their results for the evaluation.

use std::sync::Arc;

use super::{Known, Vm};
use crate::detail::Detail;
use crate::error::{ErrorCode, Raised, Result};
use crate::heap::Items;
use crate::host::Resource;
use crate::ir::{IrId, Member, MemberSource, ModuleIr, ReadKind};
use crate::value::Value;

impl<'ir> Vm<'ir> {
    /// The absolute form of a URI that is written in a module.
    pub(crate) fn resolve_uri(&self, module: &ModuleIr, uri: &str) -> Result<String> {
        self.readers.resolve_module(&module.uri, uri)
    }

    /// `import("uri")`, `import*("pattern")`
    pub(crate) fn import(&mut self, module: &'ir ModuleIr, uri: &str, glob: bool) -> Result<Value> {
        if glob {
            return self.glob(format!("import {} {uri}", module.uri), self.store.module_at(), |vm| {
                let found = vm.readers.glob_modules(&module.uri, uri, vm.deadline())?;
                // Tell the prefetcher, which may parse these modules on another thread.
                vm.ahead.found(&found);
                Ok(found)
            });
        }
        let absolute = self.resolve_uri(module, uri)?;
        let id = self.load_module(&absolute)?;
        self.module_object(id).map(Value::Object)
    }

    /// Expands a glob to a `Mapping`, once for each `cache_key`. `find` gives its (key, URI) matches, and `member` is
    /// the definition that loads a URI on first use.
    fn glob(
        &mut self,
        cache_key: String,
        member: &'ir Member,
        find: impl FnOnce(&mut Self) -> Result<Vec<(String, String)>>,
    ) -> Result<Value> {
        if let Some(&known) = self.globs.get(&cache_key) {
            return Ok(known);
        }
        self.refuse_in_probe()?;
        let found = find(self)?;
        let class = self.known(Known::Mapping)?;
        let object = self.new_instance(class);
        let mut items = Items::default();
        for (name, uri) in found {
            let key = self.heap.string(name);
            let hash = self.hash(key)?;
            let uri = self.heap.string(uri);
            let env = self.heap.add_env(None, &[uri]);
            items.push_entry(hash, key, super::amend::slot(member, object, Some(env)));
        }
        self.set_items(object, items);
        self.heap.pin();
        self.globs.insert(cache_key, Value::Object(object));
        Ok(Value::Object(object))
    }

    /// Loads the module or reads the resource that is the value of one match of a glob.
    pub(crate) fn found_member(&mut self, source: MemberSource, uri: Value) -> Result<Value> {
        let Value::String(id) = uri else { return Ok(uri) };
        let uri = self.heap.shared_text(id);
        if matches!(source, MemberSource::ModuleAt) {
            self.ahead.wants(&uri);
            let module = self.load_module(&uri)?;
            return self.module_object(module).map(Value::Object);
        }
        Ok(self.read_absolute(&uri)?.unwrap_or(Value::NULL))
    }

    /// `read(uri)`, `read?(uri)`, `read*(pattern)`
    pub(crate) fn read(&mut self, module: IrId, kind: ReadKind, uri: Value) -> Result<Value> {
        let Value::String(id) = uri else {
            return Err(self.invalid_operand("read", uri)?);
        };
        let text = self.heap.shared_text(id);
        let module = self.store.module(module);
        if kind == ReadKind::Glob {
            let find = |vm: &mut Self| vm.readers.glob_resources(&module.uri, &text, vm.deadline());
            return self.glob(format!("read {} {text}", module.uri), self.store.resource_at(), find);
        }
        let absolute = self.readers.resolve_resource(&module.uri, &text)?;
        match absolute.as_deref().map(|uri| self.read_absolute(uri)).transpose()?.flatten() {
            Some(value) => Ok(value),
            // A triple-dot URI (`.../name`) without a match has no absolute form, and is an error even for `read?`.
            None if kind == ReadKind::Nullable && absolute.is_some() => Ok(Value::NULL),
            None => {
                let message = format!("Cannot find resource `{text}`.");
                Err(Raised::new(ErrorCode::NotFound, message)
                    .with_detail(Detail::UnknownResource { uri: text }))
            }
        }
    }

    /// Reads the resource at an absolute URI; `None` if there is none. The result is cached unless its scheme is
    /// volatile.
    fn read_absolute(&mut self, uri: &str) -> Result<Option<Value>> {
        // Null in the cache stands for a missing resource.
        if let Some(&known) = self.resources.get(uri) {
            return Ok((!matches!(known, Value::Null(_))).then_some(known));
        }
        self.refuse_in_probe()?;
        let value = match self.readers.read_resource(uri)? {
            None => None,
            Some(Resource::Text(text)) => Some(self.heap.string(text)),
            Some(Resource::Bytes(bytes)) => Some(self.resource(uri, bytes)?),
            Some(Resource::Found { uri, bytes }) => Some(self.resource(&uri, bytes)?),
        };
        if self.readers.is_memoised(uri) {
            self.heap.pin();
            self.resources.insert(uri.to_owned(), value.unwrap_or(Value::NULL));
        }
        Ok(value)
    }

    /// Makes a `Resource` object with a URI, these bytes, and their text as lossy UTF-8.
    pub(crate) fn resource(&mut self, uri: &str, bytes: Arc<[u8]>) -> Result<Value> {
        let class = self.known(Known::Resource)?;
        let uri = self.heap.string(uri);
        let text = self.heap.string(String::from_utf8_lossy(&bytes));
        let bytes = Value::Bytes(self.heap.add_bytes(bytes));
        let properties = [(self.words.uri, uri), (self.words.text, text), (self.words.bytes, bytes)];
        Ok(self.make_typed(class, &properties))
    }
}
