//! The client of a broker: a directory with a file for each queue.

use crate::{Api, QUEUE};
use formwork_model::{Json, NativeId, TypeName};
use formwork_plugin::OperationErrorCode as Code;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::PathBuf;

/// Why a call is refused.
#[derive(Debug)]
pub(crate) struct Refusal(pub(crate) Code, pub(crate) String);

fn invalid(message: impl Into<String>) -> Refusal {
    Refusal(Code::InvalidRequest, message.into())
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Self {
        let code = match error.kind() {
            ErrorKind::NotFound => Code::NotFound,
            ErrorKind::AlreadyExists => Code::AlreadyExists,
            ErrorKind::PermissionDenied => Code::AccessDenied,
            _ => Code::InternalFailure,
        };
        Self(code, error.to_string())
    }
}

/// A broker, spoken to in its own version.
pub(crate) struct Broker {
    directory: PathBuf,
    api: &'static Api,
}

impl Broker {
    pub(crate) fn from_target(type_name: &TypeName, target_config: &Json) -> Result<Self, Refusal> {
        if type_name.as_str() != QUEUE {
            return Err(invalid(format!("there is no type `{type_name}` here")));
        }
        let directory = target_config["Directory"].as_str().map(PathBuf::from).filter(|path| path.is_dir());
        let directory =
            directory.ok_or_else(|| invalid("`Directory` must name a directory that is there"))?;
        Ok(Self { directory, api: Api::from_target(target_config).map_err(invalid)? })
    }

    /// Creates a queue, or changes the one that exists; answers its id.
    pub(crate) fn put(&self, queue: &Json, existing: Option<&NativeId>) -> Result<NativeId, Refusal> {
        self.api.preflight(queue).map_err(invalid)?;
        let name = queue["name"].as_str().filter(|name| is_name(name));
        let name = name.ok_or_else(|| invalid("a name has between 1 and 64 letters, digits and dashes"))?;
        let path = self.directory.join(name);
        let mut file = match existing {
            None => File::create_new(path)?,
            Some(id) if id.as_str() == name => File::options().write(true).truncate(true).open(path)?,
            Some(_) => return Err(invalid("the name of a queue cannot change")),
        };
        file.write_all(queue.to_string().as_bytes())?;
        file.sync_all()?;
        Ok(name.into())
    }

    pub(crate) fn read(&self, id: &NativeId) -> Result<Option<Json>, Refusal> {
        self.if_there(id, |path| Ok(serde_json::from_slice(&fs::read(path)?)?))
    }

    pub(crate) fn delete(&self, id: &NativeId) -> Result<(), Refusal> {
        self.if_there(id, fs::remove_file).map(drop)
    }

    fn if_there<T>(
        &self,
        id: &NativeId,
        act: impl FnOnce(PathBuf) -> io::Result<T>,
    ) -> Result<Option<T>, Refusal> {
        match is_name(id.as_str()).then(|| act(self.directory.join(id.as_str()))) {
            Some(Err(error)) if error.kind() == ErrorKind::NotFound => Ok(None),
            outcome => Ok(outcome.transpose()?),
        }
    }

    /// The ids of all queues, in order.
    pub(crate) fn ids(&self) -> Result<Vec<NativeId>, Refusal> {
        let mut ids = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            ids.extend(entry?.file_name().to_str().filter(|name| is_name(name)).map(NativeId::from));
        }
        ids.sort();
        Ok(ids)
    }
}

fn is_name(name: &str) -> bool {
    (1..=64).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}
