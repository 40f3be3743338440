//! File uploads and downloads, price lists and orchestration validation: one request each.

use super::answer::read_as;
use super::basics::{print_validation, show};
use super::request::{Body, json_flag};
use crate::args::{
    DownloadFile, FileId, NewFile, ProjectPrices, UpdateProjectPrices, UploadFile, ValidateOrchestration,
};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::json;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use formwork_api::view::FileDownload;
use formwork_api::{Client, HttpMethod};
use formwork_client::files::read;
use formwork_platform::MOST_FILE_BYTES;
use serde_json::json;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::path::Path;

/// Uploads a local file, or standard input for `-`.
pub(crate) async fn upload(session: &Session, arguments: &UploadFile) -> Result<Exit, CommandError> {
    let path = &arguments.path;
    let is_stdin = path.as_os_str() == "-";
    let limit = MOST_FILE_BYTES as u64;
    let bytes = if is_stdin {
        read(io::stdin().lock(), path, limit)?
    } else {
        read(open_regular_file(path)?, path, limit)?
    };
    let local_name = if is_stdin { None } else { path.file_name().and_then(|name| name.to_str()) };
    send(session, BASE64_STANDARD.encode(bytes), &arguments.about, local_name).await
}

/// Uploads content in base64. `local_name` is the name of the local file.
pub(crate) async fn send(
    session: &Session,
    content: String,
    arguments: &NewFile,
    local_name: Option<&str>,
) -> Result<Exit, CommandError> {
    let tags = arguments.tags.as_ref().map(|tags| json_flag("--tags", tags)).transpose()?;
    let body = Body::default()
        .with("content", Some(content))
        .with("project_id", arguments.project_id.as_deref())
        .with("prefix", arguments.prefix.as_deref())
        .with("filename", arguments.filename.as_deref().or(local_name))
        .with("content_type", arguments.content_type.as_deref())
        .with("metadata", arguments.metadata.as_deref())
        .with("tags", tags)
        .build();
    show(session, HttpMethod::Post, "/files/upload/base64", &[], Some(&body)).await
}

/// The API route that returns a file's content in base64.
pub(crate) fn base64_path(file: &FileId) -> String {
    format!("/files/{}/download/base64", Client::segment(file.get()))
}

/// Downloads to a file and prints its details, or writes only the content to standard output.
pub(crate) async fn download(session: &Session, arguments: &DownloadFile) -> Result<Exit, CommandError> {
    let path = base64_path(&arguments.file);
    let file: FileDownload = read_as(session.client(), &path, &[]).await?;
    let Ok(bytes) = BASE64_STANDARD.decode(&file.content) else {
        return Err(CommandError::Argument("the server's response has no file content".to_owned()));
    };
    match arguments.output.as_deref().filter(|path| path.as_os_str() != "-") {
        None => {
            let mut stdout = io::stdout().lock();
            stdout.write_all(&bytes)?;
            stdout.flush()?;
        }
        Some(path) => {
            write_download(path, &bytes, arguments.force)?;
            json::print(&json!({
                "path": path.display().to_string(),
                "size": file.size,
                "filename": file.filename,
                "content_type": file.content_type,
            }))?;
        }
    }
    Ok(Exit::Done)
}

/// Opens a regular file. A pipe is rejected: it may never end, and even opening it may block forever.
fn open_regular_file(path: &Path) -> Result<File, CommandError> {
    let unread = |source| CommandError::Read { path: path.to_owned(), source };
    if !std::fs::metadata(path).map_err(unread)?.is_file() {
        return Err(CommandError::NoFile { path: path.to_owned(), stdin_flag: Some("--path") });
    }
    File::open(path).map_err(unread)
}

/// Writes a file. Fails if a regular file exists at the path, unless `overwrite` is set.
fn write_download(path: &Path, bytes: &[u8], overwrite: bool) -> Result<(), CommandError> {
    // A device or a pipe, such as `/dev/stdout`, always exists, so it needs no `--force`.
    let is_device = std::fs::metadata(path).is_ok_and(|found| !found.is_file());
    let mut options = OpenOptions::new();
    options.write(true);
    if overwrite || is_device {
        options.create(true).truncate(true);
    } else {
        options.create_new(true);
    }
    let written = options.open(path).and_then(|mut file| file.write_all(bytes));
    written.map_err(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => CommandError::Exists { path: path.to_owned(), flag: "--force" },
        _ => CommandError::Write { path: path.to_owned(), source },
    })
}

/// Prints a page of a project's price list.
pub(crate) async fn prices(session: &Session, arguments: &ProjectPrices) -> Result<Exit, CommandError> {
    let path = format!("/projects/{}/prices", Client::segment(arguments.project.get()));
    super::basics::list(session, &path, &arguments.page).await
}

pub(crate) async fn set_prices(
    session: &Session,
    arguments: &UpdateProjectPrices,
) -> Result<Exit, CommandError> {
    let path = format!("/projects/{}/prices", Client::segment(arguments.project.get()));
    let body = json!({ "prices": json_flag("--prices", &arguments.prices)? });
    show(session, HttpMethod::Put, &path, &[], Some(&body)).await
}

/// Validates an orchestration's graph without creating it.
pub(crate) async fn validate_orchestration(
    session: &Session,
    arguments: &ValidateOrchestration,
) -> Result<Exit, CommandError> {
    let parsed =
        |flag: &str, text: &Option<String>| text.as_ref().map(|text| json_flag(flag, text)).transpose();
    let body = Body::default()
        .with("project_id", arguments.project_id.as_deref())
        .with("nodes", Some(json_flag("--nodes", &arguments.nodes)?))
        .with("edges", Some(json_flag("--edges", &arguments.edges)?))
        .with("state_schema", parsed("--state-schema", &arguments.state_schema)?)
        .with("input_schema", parsed("--input-schema", &arguments.input_schema)?)
        .build();
    let answer =
        session.client().request(HttpMethod::Post, "/orchestrations/validate", &[], Some(&body)).await?;
    print_validation(&answer.body.unwrap_or_default(), None)
}
