//! `/stacks`, `/targets`, `/resources`, `/generators`, `/stats`, `/plugins`: read-only lists of what the server manages and has
//! installed.

use super::formae::{PROJECT, QUERY, asked};
use super::{Admitted, Id, RouteResult, ok};
use crate::app::App;
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::routing::get;
use crate::schema::list_of;
use formwork_api as wire;
use formwork_control as control;
use formwork_core_model::ErrorCode;

const DIGEST: Parameter = Parameter::string("digest", "Leave the files out if they have this digest.");

const SLICE: [Parameter; 2] = [
    Parameter::integer("limit", "How many at most; all if not given."),
    Parameter::integer("offset", "How many to skip."),
];

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let in_project = |path: &str, id: &str, summary: &str, handler| {
        Endpoint::new(path, id, summary, handler)
            .permission("stacks:ListStacks")
            .query([PROJECT])
            .refuses(&[400, 401, 403])
    };
    let inventory = |path, id: &str, summary: &str, schema: &str, handler| {
        in_project(path, id, summary, handler).query([QUERY]).answers(200, list_of(schema))
    };
    vec![
        inventory("/stacks", "listStacks", "List stacks", "FormaStack", get(stacks)),
        inventory("/targets", "listTargets", "List targets", "FormaTarget", get(targets)),
        inventory(
            "/stacks/policies",
            "listStackPolicies",
            "List the policies of stacks",
            "FormaPolicy",
            get(policies),
        ),
        inventory(
            "/generators",
            "listGenerators",
            "List generators and their rotations",
            "FormaGenerator",
            get(generators),
        )
        .patient(),
        inventory(
            "/resources",
            "listStackResources",
            "List the resources of all stacks",
            "ListedResource",
            get(resources),
        )
        .query(SLICE),
        inventory(
            "/resources/summary",
            "summarizeStackResources",
            "List resources without their properties",
            "ListedResource",
            get(summary),
        )
        .query(SLICE),
        in_project(
            "/resources/by-ksuid/{resource_id}",
            "getStackResource",
            "Get a resource by its id",
            get(resource),
        )
        .returns::<wire::ListedResource>(200)
        .refuses(&[404]),
        in_project("/stats", "getStats", "Count stacks, resources and targets", get(stats))
            .returns::<wire::Stats>(200),
        in_project(
            "/stats/providers",
            "listProviderUses",
            "List the versions of providers that stacks use",
            get(provider_uses),
        )
        .returns_list::<wire::ProviderUse>(),
        Endpoint::new("/plugins", "listPlugins", "List the installed plugins", get(plugins))
            .returns_list::<wire::InstalledPlugin>()
            .refuses(&[400, 401]),
        Endpoint::new("/plugins/{name}", "getPlugin", "Get an installed plugin", get(plugin))
            .returns::<wire::InstalledPlugin>(200)
            .refuses(&[400, 401, 404]),
        Endpoint::new(
            "/plugins/{name}/schema",
            "getPluginSchema",
            "Get a plugin's Pkl schema",
            get(plugin_schema),
        )
        .query([DIGEST])
        .returns::<wire::PluginSchema>(200)
        .refuses(&[400, 401, 404]),
    ]
}

async fn stacks(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let found = app.control.inventory.stacks(&principal, &asked(&query)).await?;
    ok(&found)
}

async fn targets(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let found = app.control.inventory.targets(&principal, &asked(&query)).await?;
    ok(&found)
}

async fn policies(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let found = app.control.inventory.policies(&principal, &asked(&query)).await?;
    ok(&found)
}

async fn generators(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let asked = asked(&query);
    let found =
        app.control.formae.generators(&principal, asked.project_id.as_ref(), asked.query.as_deref()).await?;
    ok(&found)
}

/// The resources that the query finds, cut to its `offset` and `limit`. There is no default limit.
async fn sliced_resources(
    app: &App,
    principal: &control::Principal,
    query: &Query,
) -> Result<Vec<control::InventoryResource>, ApiFailure> {
    let limit = query.number("limit")?;
    let offset = query.number("offset")?;
    let found = app.control.inventory.resources(principal, &asked(query)).await?;
    Ok(found.into_iter().skip(offset.unwrap_or(0)).take(limit.unwrap_or(usize::MAX)).collect())
}

async fn resources(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let found = sliced_resources(&app, &principal, &query).await?;
    ok(&found.into_iter().map(resource_view).collect::<Vec<_>>())
}

/// Lists resources without their properties.
async fn summary(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let found = sliced_resources(&app, &principal, &query).await?;
    let view = |resource| {
        let mut brief = resource_view(resource);
        brief.resource.properties = None;
        if let Some(drift) = &mut brief.drift {
            drift.changes.clear();
        }
        brief
    };
    ok(&found.into_iter().map(view).collect::<Vec<_>>())
}

async fn resource(Admitted { app, principal, query }: Admitted, Id(id): Id) -> RouteResult {
    let found = app.control.inventory.resource(&principal, query.project(), &id).await?;
    ok(&resource_view(found))
}

fn resource_view(listed: control::InventoryResource) -> wire::ListedResource {
    wire::ListedResource {
        resource: listed.resource,
        drift: listed.drift.map(super::drift::resource),
        read_at: listed.read_at.map(Into::into),
    }
}

async fn stats(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let stats = app.control.inventory.stats(&principal, query.project()).await?;
    ok(&stats)
}

/// Lists each version of a provider with the stacks that use it.
async fn provider_uses(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let mut views = Vec::new();
    for (plugin, versions) in app.control.inventory.provider_uses(&principal, query.project()).await? {
        for (version, stacks) in versions {
            views.push(wire::ProviderUse { plugin: plugin.clone(), version, stacks });
        }
    }
    ok(&views)
}

async fn plugins(Admitted { app, .. }: Admitted) -> RouteResult {
    ok(&app.control.types.plugins().iter().map(plugin_view).collect::<Vec<_>>())
}

async fn plugin(Admitted { app, .. }: Admitted, Id(name): Id) -> RouteResult {
    ok(&plugin_view(&app.control.types.plugin(&name)?))
}

/// Returns a plugin's Pkl schema, without its files if the client has them at this digest.
async fn plugin_schema(Admitted { app, query, .. }: Admitted, Id(name): Id) -> RouteResult {
    let name = app.control.types.plugin(&name)?.name;
    let source = app.options.schemas.clone();
    let digest = query.text(DIGEST.name).map(str::to_owned);
    let version = control::VersionChoice::version_of(&name);
    // Reading the schema's files may block.
    let answer = tokio::task::spawn_blocking(move || {
        match source.map_or(Ok(None), |source| source.read(&name, version.as_deref(), digest.as_deref())) {
            Ok(Some(schema)) => ok(&schema),
            Ok(None) => {
                Err(ApiFailure::new(ErrorCode::ResourceNotFound, format!("Plugin '{name}' has no schema.")))
            }
            Err(error) => {
                tracing::error!(
                    plugin = name,
                    error = &error as &dyn std::error::Error,
                    "cannot read a schema"
                );
                Err(ApiFailure::internal("a schema cannot be read"))
            }
        }
    });
    answer.await.unwrap_or_else(|_| Err(ApiFailure::internal("the handler panicked")))
}

fn plugin_view(plugin: &control::InstalledPlugin) -> wire::InstalledPlugin {
    wire::InstalledPlugin {
        name: plugin.name.clone(),
        version: plugin.version.clone(),
        namespace: plugin.namespace.clone(),
        resource_types: plugin.types.iter().map(ToString::to_string).collect(),
        archive_checksum: plugin.archive_checksum.clone(),
        schema_digest: plugin.schema_digest.clone(),
    }
}
