-- Edits a forma in Neovim, through its own client. An error fails the process.
local function wait(what, holds)
  assert(vim.wait(60000, holds, 20), "waited in vain for " .. what)
end

vim.cmd.edit(vim.fn.fnameescape(arg[1]))
wait("the server", function() return #vim.lsp.get_clients({ bufnr = 0 }) == 1 end)
local client = vim.lsp.get_clients({ bufnr = 0 })[1]

vim.cmd([[%s/label = "page";/label = "😀é";/]])
vim.cmd([[%s/words.greeting/words.greting/]])
wait("an error", function() return #vim.diagnostic.get(0) == 1 end)
local found = vim.diagnostic.get(0)[1]
local marked = vim.api.nvim_buf_get_text(0, found.lnum, found.col, found.end_lnum, found.end_col, {})[1]
assert(marked == "words.greting", marked)

vim.fn.search("greting")
local position = vim.lsp.util.make_position_params(0, client.offset_encoding)
local items = client:request_sync("textDocument/completion", position, 60000, 0).result.items
vim.lsp.util.apply_text_edits({ items[1].textEdit }, vim.api.nvim_get_current_buf(), client.offset_encoding)
assert(vim.fn.search("words.greeting }", "w") > 0, vim.inspect(items[1]))
wait("no error", function() return #vim.diagnostic.get(0) == 0 end)

vim.cmd([[%s/^  page$/      page/]])
vim.lsp.buf.format({ timeout_ms = 60000 })
assert(vim.fn.search("^  page$", "w") > 0, "not formatted")

vim.fn.search('path = "other', "w")
vim.lsp.buf.definition()
wait("the schema", function() return vim.api.nvim_buf_get_name(0):match("/%.formwork%-schemas/local/fs%.pkl$") end)
assert(vim.api.nvim_get_current_line():match("^  path: "), vim.api.nvim_get_current_line())
