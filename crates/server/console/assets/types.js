// The responses of the API, as far as the console reads them. Only the type checker loads this file.

/** @typedef {any} Json */
/** @typedef {import("./vendor/lit-html.js").TemplateResult} Html */
/** @template T @typedef {{data: T[], total: number, limit: number, offset: number}} Page */
/** @typedef {{file?: string, line?: number}} Place */
/** @typedef {{code: string, message: string, meta?: Json}} ErrorDetail */

/**
 * @typedef {object} Visit What a screen is given.
 * @property {string} id The variable part of its path.
 * @property {AbortSignal} signal Aborted when the user leaves.
 * @property {() => void} redraw Draws the screen again from the data that it has.
 */
/**
 * @typedef {object} Screen
 * @property {string} title
 * @property {() => Html} view
 * @property {boolean} [filtersLocally] Whether a change of the URL's query needs no request.
 */

/** @typedef {{actor: string, role: string, project_id?: string, user?: {username: string}}} Identity */
/** @typedef {{id: string, name: string}} Named */

/**
 * @typedef {{name: string, formation_id?: string, description?: string, resources: number, types?: string[], drifted?: number,
 *   environment?: string, behind?: {upstream?: string, values: string[], uncertain?: boolean}[],
 *   expires_at?: string, requires_approval: boolean,
 *   last_operation?: {id: string, command: string, state: string, started_at: string}}} Stack
 */
/** @typedef {{name: string, formation_id?: string, may_plan: boolean}} StackName */
/**
 * @typedef {{stack: string, outputs: Record<string, Json>, unavailable?: string[], secret?: string[], source_file?: string,
 *   source_environment?: string}} Outputs
 */
/**
 * @typedef {{logical_id: string, resource_type: string, status: string, reason?: string, place?: Place,
 *   changes?: {path: string, was?: Json, is?: Json}[], changed_after?: string, first_seen_at?: string}} Drift
 */
/**
 * @typedef {{address: string, stack: string, type: string, label: string, target: string, id?: string, status: string,
 *   deletion_policy: string, properties?: Json, attributes?: Json, drift?: Drift}} StateEntry
 */
/**
 * @typedef {{id: string, stack?: string, logical_id: string, resource_type: string, drift?: string, failed?: boolean,
 *   failedIn?: string}} GraphNode The console sets `failedIn`, to the operation that failed to create the resource.
 */
/** @typedef {{nodes: GraphNode[], edges: {from: string, to: string}[], omitted?: number}} Graph */

/**
 * @typedef {{name: string, before?: Json, after?: Json, partial_texts?: Record<string, Json[]>,
 *   forces_replacement?: string[], unordered?: boolean, place?: Place}} Property
 */
/**
 * @typedef {{address: string, action: string, destroys?: boolean, moved_from?: string,
 *   id?: string, properties?: Property[], place?: Place}} InnerChange
 */
/**
 * @typedef {{stack?: string, logical_id: string, resource_type: string, action: string, physical_resource_id?: string,
 *   shown_action: string, destroys: boolean, diff?: {desired: Json, current?: Json}, place?: Place, target?: string,
 *   new_target?: string, has_other_targets?: boolean, defaults?: Property[], depends_on?: string[],
 *   cause?: {text: string, kind: string}[], properties?: Property[], settings?: Property[], outputs?: string[],
 *   moved_from?: Record<string, string>, warnings?: string[], inner_changes?: InnerChange[]}} Change
 */
/** @typedef {Property & {kind: string, stack?: string, effect?: string}} Setting */
/**
 * @typedef {{changes: Change[], settings?: Setting[], refusals?: ErrorDetail[], warnings?: (Place & {message: string})[],
 *   refresh?: Refresh, rule_checks?: {rules: number, changes: number}, lookups?: {name: string, values: Json}[],
 *   hooks?: {event: string, kind: string, name: string, logical_id: string, on_failure?: boolean}[],
 *   parts?: {source: string, stacks: string[]}[],
 *   waiting?: {source: string, stacks: string[], chart?: string,
 *     waits_for: {stack: string, output?: string, resource?: string}[]}[],
 *   restores?: boolean, rolls_back?: boolean, unauthorized_actions?: {logical_id: string, action: string}[]}} Plan
 */
/** @typedef {{unread: number, oldest_read_at?: string, newest_read_at?: string, last_read_unknown: number}} Refresh */
/** @typedef {{plan: Plan, drift?: Drift[]}} Answer */

/**
 * @typedef {{id: string, project_id: string, status: string, reason?: string, command: string, plan_hash: string,
 *   stacks: string[], changes: Record<string, number>, submitted_by: string, submitted_at: string, commit?: string,
 *   dirty?: boolean, message?: string, decided_by?: string, decided_at?: string, comment?: string,
 *   pull_request_url?: string, author?: string, is_for_merge?: boolean, needs_source?: boolean, notes?: string[],
 *   waiting?: string[], commit_url?: string, source?: string, environment?: string, triggered_by?: string[], outcome?: string,
 *   approvals?: {by: string, at: string, comment?: string}[], approvals_required?: number, resubmitted_at?: string,
 *   operation_id?: string, cannot_approve?: string, answer?: Answer}} Review
 */
/**
 * @typedef {{person?: string, host?: string, commit?: string, dirty?: boolean, file?: string, message?: string,
 *   variables?: Record<string, Json>, review_id?: string, approved_by?: string, rollback_to?: string,
 *   rotates?: string,
 *   emergency?: string, changes?: Record<string, number>, object_changes?: Record<string, number>}} Provenance
 */
/**
 * @typedef {{StackName: string, ResourceType: string, ResourceLabel: string, Operation: string, State: string,
 *   Address?: string, ErrorMessage?: string, StateMessage?: string, CurrentAttempt?: number, StartedAt?: string,
 *   Duration?: number}} Update
 */
/**
 * @typedef {{CommandId: string, Command: string, Name: string, Source: string, Subject: string, State: string,
 *   StartTs: string, EndTs?: string, Stacks: string[], Error?: ErrorDetail, ResourceUpdates?: Update[],
 *   StackStates: Record<string, string>, Provenance?: Provenance}} Command
 */
/**
 * @typedef {{sequence: number, timestamp: string, logical_id?: string, resource_type?: string, action: string,
 *   status: string, error?: ErrorDetail, attempt?: number, note?: string}} OperationEvent
 */
/**
 * @typedef {{kind: string, stack?: string, caller: {kind?: string, name?: string, credential?: string},
 *   entry: {at: string, actor: string, action: string, subject: string, allowed: boolean, detail: Json}}} AuditEvent
 */
/** @typedef {{id: string, actor: string, started_at: string, provenance?: Provenance}} BlamedOperation */
/** @typedef {Place & {path: string, value: Json, operation_id?: string, before?: Json, reverted_drift: boolean}} BlamedProperty */
/**
 * @typedef {{address: string, properties: BlamedProperty[], operations: BlamedOperation[], drift?: Drift, live: boolean,
 *   synced_at?: string, objects?: (Place & {address: string, operation_id?: string})[]}} Blame
 */

/** @typedef {{id: string, agent_id: string, trace_id?: string, status: string, stop_reason?: string, input?: Json, created_at: string}} Generation */
/**
 * @typedef {{id: string, agent_id: string, status: string, reasoning?: string, expires_at: string, generation_id?: string,
 *   follow_up_generation_id?: string, proposed_action: {tool_name: string, arguments: Json}}} Approval
 */
/**
 * @typedef {{model?: string, text?: string, tool_calls?: {id: string, tool_name: string, args: Json}[],
 *   tool_results?: Json[], usage?: {total_tokens: number}}} Step
 */

/** Makes this file a module. */
export const TYPES_ONLY = true;
