//! Requests to the server, which name their route by its id in the server's own OpenAPI document.

use crate::Error;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

/// A request that takes longer has hung.
const TIME_LIMIT: Duration = Duration::from_secs(120);

/// A request, without its credentials and its project.
#[derive(Clone, Default)]
pub(crate) struct Call {
    pub(crate) route: String,
    /// The values of the path's parameters, in order.
    ids: Vec<String>,
    query: Vec<(&'static str, String)>,
    pub(crate) body: Option<Value>,
}

impl Call {
    pub(crate) fn to(route: &str) -> Self {
        Self { route: route.to_owned(), ..Self::default() }
    }

    pub(crate) fn with_id(mut self, id: &str) -> Self {
        self.ids.push(id.to_owned());
        self
    }

    pub(crate) fn with(mut self, name: &'static str, value: &str) -> Self {
        self.query.push((name, value.to_owned()));
        self
    }

    pub(crate) fn body(self, body: Value) -> Self {
        Self { body: Some(body), ..self }
    }
}

pub(crate) struct Reply {
    pub(crate) status: u16,
    pub(crate) text: String,
    /// Null if the text is not JSON.
    pub(crate) json: Value,
}

impl Reply {
    pub(crate) fn new(status: u16, text: String) -> Self {
        Self { status, json: serde_json::from_str(&text).unwrap_or_default(), text }
    }

    pub(crate) fn is_accepted(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// The string at a JSON pointer.
    pub(crate) fn string(&self, pointer: &str) -> Result<String, Error> {
        let found = self.json.pointer(pointer).and_then(Value::as_str);
        Ok(found.ok_or_else(|| format!("a response has no `{pointer}`: {}", self.text))?.to_owned())
    }
}

pub(crate) struct Route {
    pub(crate) method: String,
    pub(crate) path: String,
    pub(crate) tag: String,
    project_in_query: bool,
    project_in_body: bool,
}

impl Route {
    /// The names of the path's parameters, in order.
    pub(crate) fn parameters(&self) -> impl Iterator<Item = &str> {
        self.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'))
    }
}

/// The routes by their operation id.
pub(crate) type Routes = BTreeMap<String, Route>;

pub(crate) fn routes(address: &str, token: &str) -> Result<Routes, Error> {
    let document = exchange(address, "GET /api/v1/openapi.json", token, "", "")?.json;
    let mut routes = Routes::new();
    for (path, methods) in document["paths"].as_object().ok_or("the server has no OpenAPI document")? {
        for (method, operation) in methods.as_object().into_iter().flatten() {
            let Some(id) = operation["operationId"].as_str() else { continue };
            let mut parameters = operation["parameters"].as_array().into_iter().flatten();
            let schema = operation["requestBody"]["content"]["application/json"]["schema"]["$ref"].as_str();
            let schema = schema.and_then(|reference| document.pointer(reference.strip_prefix('#')?));
            let route = Route {
                method: method.to_uppercase(),
                path: path.clone(),
                tag: operation["tags"][0].as_str().unwrap_or_default().to_owned(),
                project_in_query: parameters
                    .any(|parameter| parameter["name"] == "project_id" && parameter["in"] == "query"),
                project_in_body: schema.is_some_and(|schema| schema["properties"]["project_id"].is_object()),
            };
            routes.insert(id.to_owned(), route);
        }
    }
    Ok(routes)
}

/// One project of one server.
pub(crate) struct Api<'a> {
    pub(crate) address: String,
    pub(crate) routes: &'a Routes,
    /// Every request names it if it can, since a login has no default project.
    pub(crate) project: Option<String>,
}

impl Api<'_> {
    /// The method, the path and the query.
    pub(crate) fn line(&self, call: &Call) -> Result<String, Error> {
        let route = self.route(call)?;
        let encoded = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        let mut path = route.path.clone();
        for (name, id) in route.parameters().zip(&call.ids) {
            path = path.replace(&format!("{{{name}}}"), id);
        }
        let project =
            if route.project_in_query { self.project.as_ref().map(|id| ("project_id", id)) } else { None };
        let query = call.query.iter().map(|(name, value)| (*name, value)).chain(project);
        let query: Vec<String> = query.map(|(name, value)| format!("{name}={}", encoded(value))).collect();
        Ok(format!("{} {path}{}{}", route.method, if query.is_empty() { "" } else { "?" }, query.join("&")))
    }

    pub(crate) fn send(&self, token: &str, call: &Call) -> Result<Reply, Error> {
        let mut body = call.body.clone();
        if let (Some(body), Some(project), true) =
            (&mut body, &self.project, self.route(call)?.project_in_body)
        {
            body["project_id"] = project.as_str().into();
        }
        // A review names its project in the change that it submits.
        if let (Some(Value::Object(members)), Some(project), "submitReview") =
            (&mut body, &self.project, call.route.as_str())
        {
            for change in members.values_mut().filter(|member| member.is_object()) {
                change["project_id"] = project.as_str().into();
            }
        }
        let body = body.as_ref().map_or_default(Value::to_string);
        exchange(&self.address, &self.line(call)?, token, "", &body)
    }

    /// Waits for the end of a command, and returns its status and the text of its events.
    pub(crate) fn follow(&self, token: &str, command: &str) -> Result<(Reply, String), Error> {
        let line = self.line(&Call::to("listOperationEvents").with_id(command))?;
        let events = exchange(&self.address, &line, token, "Accept: text/event-stream\r\n", "")?;
        if !events.text.contains("event: end") {
            return Err(format!("the events of {command} were not read to their end: {}", events.text).into());
        }
        Ok((self.send(token, &Call::to("getCommandStatus").with_id(command))?, events.text))
    }

    /// The error of an accepted request: the one that its preview foresees, or that its operation ends with.
    pub(crate) fn failure(&self, token: &str, reply: &Reply) -> Result<Option<String>, Error> {
        // A review names the operation that applies it.
        let operation =
            if reply.json["status"] == "applied" { reply.json["operation_id"].as_str() } else { None };
        if let Some(id) = reply.json["command_id"].as_str().or(operation) {
            let (status, _) = self.follow(token, id)?;
            return Ok((status.json["Commands"][0]["State"] != "Success").then_some(status.text));
        }
        let has_failed = reply.json["status"] == "failed" || reply.json.pointer("/refusals/0").is_some();
        Ok(has_failed.then(|| reply.text.clone()))
    }

    /// Sends a request that sets something up or reads it, and waits for its success.
    pub(crate) fn complete(&self, token: &str, call: &Call) -> Result<Reply, Error> {
        let reply = self.send(token, call)?;
        let failure =
            if reply.is_accepted() { self.failure(token, &reply)? } else { Some(reply.text.clone()) };
        failure
            .map_or(Ok(reply), |text| Err(format!("the test's own `{}` failed: {text}", call.route).into()))
    }

    /// Each item of the project that can be listed, and one formation.
    pub(crate) fn records(&self, token: &str, formation: &str) -> Result<BTreeMap<String, String>, Error> {
        let lists = [
            "listStacks",
            "listTargets",
            "listStackPolicies",
            "listStackResources",
            "listState",
            "listStackOutputs",
            "listApprovalRequirements",
        ];
        let mut records = BTreeMap::new();
        for call in lists.map(Call::to).into_iter().chain([Call::to("getFormation").with_id(formation)]) {
            let json = self.complete(token, &call)?.json;
            for mut item in json.as_array().cloned().unwrap_or_else(|| vec![json]) {
                // A sync that a caller may ask for records that a target has answered.
                if let Some(members) = item.as_object_mut() {
                    members.retain(|key, _| key != "Health" && key != "LastSeenAt");
                }
                let names =
                    ["Stack", "stack", "Label", "label"].map(|key| item[key].as_str().unwrap_or_default());
                let entry: &mut String =
                    records.entry(format!("{} {}", call.route, names.join(" "))).or_default();
                entry.push_str(&item.to_string());
            }
        }
        Ok(records)
    }

    fn route(&self, call: &Call) -> Result<&Route, Error> {
        Ok(self.routes.get(&call.route).ok_or_else(|| format!("the server has no route `{}`", call.route))?)
    }
}

/// Uses HTTP/1.0, in which every response, a stream included, ends with its connection.
fn exchange(address: &str, line: &str, token: &str, headers: &str, body: &str) -> Result<Reply, Error> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(TIME_LIMIT))?;
    let request = format!(
        "{line} HTTP/1.0\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\n{headers}\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes())?;
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).map_err(|error| format!("no response to {line}: {error}"))?;
    let response = String::from_utf8_lossy(&bytes);
    let (head, text) = response.split_once("\r\n\r\n").ok_or_else(|| format!("no response to {line}"))?;
    Ok(Reply::new(head.split(' ').nth(1).unwrap_or_default().parse()?, text.to_owned()))
}
