// Starts `formwork lsp` for Pkl files, and passes the user's settings to it.

const vscode = require("vscode");
const { LanguageClient } = require("vscode-languageclient/node");

/** @type {LanguageClient | undefined} */
let client;

/** A folder names its own server, so the state is read only for trusted ones. */
function settings() {
  const own = vscode.workspace.getConfiguration("formwork");
  const names = ["entries", "varFiles", "environment", "allowedVariables", "projectId"];
  const liveState = vscode.workspace.isTrusted && own.get("liveState", false);
  return { ...Object.fromEntries(names.map((name) => [name, own.get(name)])), liveState };
}

function sendSettings() {
  return client?.sendNotification("workspace/didChangeConfiguration", { settings: { formwork: settings() } });
}

/** @param {vscode.ExtensionContext} context */
async function activate(context) {
  const command = vscode.workspace.getConfiguration("formwork").get("path", "formwork");
  const options = { documentSelector: [{ language: "pkl" }], initializationOptions: settings };
  client = new LanguageClient("formwork", "Formwork", { command, args: ["lsp"] }, options);
  context.subscriptions.push(
    vscode.workspace.onDidChangeConfiguration((change) => change.affectsConfiguration("formwork") && sendSettings()),
    vscode.workspace.onDidGrantWorkspaceTrust(sendSettings),
  );
  await client.start();
}

function deactivate() {
  return client?.stop();
}

module.exports = { activate, deactivate };
