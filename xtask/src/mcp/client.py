"""The official Python client, driven by lines of JSON. `client.mjs` is its twin, and `world.py` describes the lines."""

import asyncio
import json
import os
import sys
from typing import Any

from mcp import Client, StdioServerParameters, types


def plain(model: Any) -> Any:
    return model.model_dump(mode="json", by_alias=True, exclude_none=True)


async def main(can_ask: bool, command: list[str]) -> None:
    order: dict[str, Any] = {}
    questions: list[Any] = []

    async def ask(_context: Any, params: Any) -> Any:
        questions.append(plain(params))
        return types.ElicitResult(**order["answer"])

    async def perform(client: Any) -> Any:
        if "name" not in order:
            return await client.list_tools()
        if order.get("unanswered"):
            return await client.session.call_tool(
                order["name"], order["arguments"], allow_input_required=True
            )
        given = order.get("inputResponses", {})
        responses = {key: types.ElicitResult(**it) for key, it in given.items()}
        return await client.call_tool(
            order["name"],
            order["arguments"],
            input_responses=responses or None,
            request_state=order.get("requestState"),
        )

    async with Client(
        StdioServerParameters(command=command[0], args=command[1:], env={**os.environ}),
        elicitation_callback=ask if can_ask else None,
        client_info=types.Implementation(name="python-client", version="1"),
    ) as client:
        print(json.dumps(client.protocol_version), flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            order = json.loads(line)
            questions.clear()
            try:
                reply = {"result": plain(await perform(client)), "questions": questions}
            except Exception as error:  # noqa: BLE001 - the scenario judges it
                reply = {"error": repr(error)}
            print(json.dumps(reply), flush=True)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1] == "asks", sys.argv[2:]))
