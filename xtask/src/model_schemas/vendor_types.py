"""Judges requests by what each vendor publishes. Each function returns the faults that it finds."""

import collections.abc
import functools
import json
import re
import types
import typing
from importlib.resources import files
from typing import Any

import botocore.session
import pydantic
import typing_extensions
from botocore.validate import ParamValidator
from google.genai import types as genai

WRAPPERS = (typing_extensions.Required, typing_extensions.NotRequired, typing.Annotated)


@functools.cache
def members(kind: Any) -> dict[str, Any]:
    return dict(typing_extensions.get_type_hints(kind, include_extras=True))


def sdk_faults(kind: Any, value: Any, at: str = "body") -> list[str]:
    """By the TypedDicts of OpenAI's, Anthropic's and Groq's SDKs, which check nothing themselves."""
    origin, arguments = typing.get_origin(kind), typing.get_args(kind)
    if kind in (object, Any):
        return []
    if isinstance(kind, typing_extensions.TypeAliasType):
        return sdk_faults(kind.__value__, value, at)
    if origin in WRAPPERS:
        return sdk_faults(arguments[0], value, at)
    if origin in (typing.Union, types.UnionType):
        return min((sdk_faults(it, value, at) for it in arguments), key=len)
    if origin in (typing.Literal, typing_extensions.Literal):
        return [] if value in arguments else [f"{at} is none of {arguments}"]
    if typing_extensions.is_typeddict(kind) and isinstance(value, dict):
        known = members(kind)
        required = [name for name, it in known.items() if typing.get_origin(it) is typing_extensions.Required]
        faults = [f"{at}.{name} is missing" for name in required if name not in value]
        for name, inner in value.items():
            faults += sdk_faults(known[name], inner, f"{at}.{name}") if name in known else [f"{at}.{name} is unknown"]
        return faults
    if origin in (dict, collections.abc.Mapping):
        fits = isinstance(value, dict)
    elif origin is not None and isinstance(value, list):
        return [fault for index, it in enumerate(value) for fault in sdk_faults(arguments[0], it, f"{at}[{index}]")]
    else:
        fits = type(value) is kind or (kind is float and type(value) is int)
    return [] if fits else [f"{at} is not {kind}"]


GeminiRequest = pydantic.create_model(
    "GeminiRequest",
    __config__=pydantic.ConfigDict(extra="forbid"),
    contents=(list[genai.Content], ...),
    systemInstruction=(genai.Content, None),
    tools=(list[genai.Tool], None),
    toolConfig=(genai.ToolConfig, None),
    generationConfig=(genai.GenerationConfig, None),
)


def gemini_faults(body: Any) -> list[str]:
    """By the models of google-genai, which forbid unknown fields."""
    try:
        GeminiRequest.model_validate_json(json.dumps(body))
    except pydantic.ValidationError as error:
        return [str(error)]
    return []


@functools.cache
def vertex_schemas() -> Any:
    document = files("googleapiclient") / "discovery_cache/documents/aiplatform.v1.json"
    return json.loads(document.read_text())["schemas"]


def vertex_faults(value: Any, schema: Any = None, at: str = "body") -> list[str]:
    """By the discovery document of Vertex AI."""
    schema = schema or {"$ref": "GoogleCloudAiplatformV1GenerateContentRequest"}
    schema = vertex_schemas()[schema["$ref"]] if "$ref" in schema else schema
    kinds: dict[str, Any] = {"object": dict, "array": list, "string": str, "boolean": bool, "integer": int}
    kinds |= {"number": (int, float), "any": object}
    if not isinstance(value, kinds[schema["type"]]) or value not in schema.get("enum", [value]):
        return [f"{at} is not a valid {schema['type']}"]
    faults = []
    if schema["type"] == "array":
        for index, it in enumerate(value):
            faults += vertex_faults(it, schema["items"], f"{at}[{index}]")
    elif schema["type"] == "object":
        for name, it in value.items():
            inner = schema.get("properties", {}).get(name, schema.get("additionalProperties"))
            faults += vertex_faults(it, inner, f"{at}.{name}") if inner else [f"{at}.{name} is unknown"]
    return faults


@functools.cache
def bedrock_model() -> Any:
    return botocore.session.get_session().get_service_model("bedrock-runtime")


def bedrock_faults(shape_name: str, value: Any) -> list[str]:
    """By botocore's model of the service, with the patterns and maxima that its own validator skips."""
    shape = bedrock_model().shape_for(shape_name)
    report = ParamValidator().validate(value, shape)
    return [report.generate_report()] if report.has_errors() else bounds(shape, value)


def bounds(shape: Any, value: Any) -> list[str]:
    if shape.type_name == "structure" and not shape.is_document_type:
        return [fault for name, it in value.items() for fault in bounds(shape.members[name], it)]
    if shape.type_name == "list":
        return [fault for it in value for fault in bounds(shape.member, it)]
    rules = shape.metadata
    size = len(value) if isinstance(value, str) else value
    fits = value in rules.get("enum", [value]) and ("max" not in rules or size <= rules["max"])
    fits = fits and ("pattern" not in rules or re.fullmatch(rules["pattern"], value) is not None)
    return [] if fits else [f"{value!r} is not a valid {shape.name}"]
