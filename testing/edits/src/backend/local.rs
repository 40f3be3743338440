//! LOCAL: containers are directories, the rest are files, and a marker is the low bits of the mode.

use super::{MARKERS, Share, Site, Variables};
use crate::Error;
use crate::judge::Found;
use crate::model::{Address, Context, Name, Place, Resource};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// The permissions of the group and of others. Those of the default modes are greater than any marker.
const MARKER_BITS: u32 = 0o77;

pub(super) struct Local(Share);

impl Local {
    pub(super) fn new(share: Share) -> Result<Self, Error> {
        let local = Self(share);
        for place in Place::BOTH {
            fs::create_dir_all(local.root(place))?;
        }
        Ok(local)
    }

    fn root(&self, place: Place) -> PathBuf {
        self.0.path("volume").join(place.name())
    }

    fn path(&self, address: Address) -> PathBuf {
        self.root(address.place).join(address.name.to_string())
    }
}

impl Site for Local {
    fn imports(&self) -> &'static [&'static str] {
        &[r#""@local/fs.pkl""#, r#""@local/target.pkl" as files"#]
    }

    fn config(&self, place: Place, respelled: bool) -> String {
        let root = place.choose([self.0.link(respelled), self.root(Place::Other)]);
        format!(r#"new files.Config {{ root = "{}" }}"#, root.display())
    }

    fn declaration(&self, resource: &Resource, container_is_declared: bool) -> (&'static str, String) {
        let Resource { name, value, respelled, .. } = resource;
        let content = if *respelled {
            format!(r#"contentBase64 = "{value}".base64"#)
        } else {
            format!(r#"content = "{value}""#)
        };
        let declared_container = if container_is_declared { name.container() } else { None };
        // The marker is a change by hand, which would otherwise be drift.
        let mode =
            if resource.overrides_default { r#"mode = "0666""# } else { r#"ignoreChanges { "mode" }"# };
        match (name, declared_container) {
            (Name::Container(_), _) => ("fs.Directory", format!(r#"path = "{name}"; {mode}"#)),
            (_, Some(container)) => (
                "fs.File",
                format!(r#"path = "{name}"; directory = {container}.res.path; {content}; {mode}"#),
            ),
            (_, None) => ("fs.File", format!(r#"path = "{name}"; {content}; {mode}"#)),
        }
    }

    fn enter(&self, context: Context) -> Result<Variables, Error> {
        let mounted = self.0.path("volume");
        let unmounted = self.0.path("unmounted");
        if context == Context::Unreadable {
            fs::rename(mounted, unmounted)?;
        } else if unmounted.exists() {
            fs::rename(unmounted, mounted)?;
        }
        self.0.point_link_at(&self.root(context.place()))?;
        Ok(Variables::new())
    }

    fn list(&self, place: Place) -> Result<Vec<(String, Found)>, Error> {
        let mut objects = Vec::new();
        walk(&self.root(place), "", &mut objects)?;
        Ok(objects)
    }

    fn mark(&self, address: Address, marker: u32) -> Result<(), Error> {
        let path = self.path(address);
        let mode = fs::metadata(&path)?.permissions().mode();
        Ok(fs::set_permissions(path, Permissions::from_mode((mode & !MARKER_BITS) | marker))?)
    }

    fn occupy(&self, address: Address) -> Result<(), Error> {
        self.change(address, Some("by hand"))
    }

    fn change(&self, address: Address, value: Option<&str>) -> Result<(), Error> {
        match value {
            Some(value) => fs::write(self.path(address), value)?,
            None => fs::remove_file(self.path(address))?,
        }
        Ok(())
    }
}

fn walk(directory: &Path, prefix: &str, objects: &mut Vec<(String, Found)>) -> Result<(), Error> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = format!("{prefix}{}", entry.file_name().display());
        let metadata = entry.metadata()?;
        // The plugin's own records.
        if name == ".formwork" {
            continue;
        }
        let value = if metadata.is_dir() {
            walk(&entry.path(), &format!("{name}/"), objects)?;
            String::new()
        } else {
            fs::read_to_string(entry.path())?
        };
        let marker =
            Some(metadata.permissions().mode() & MARKER_BITS).filter(|bits| (1..=MARKERS).contains(bits));
        objects.push((name, Found { value, marker }));
    }
    Ok(())
}
