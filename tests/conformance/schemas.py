# SPDX-License-Identifier: Apache-2.0
"""Mesos' messages in both encodings, through Google's protobuf library. Cases see dictionaries in the shape of Mesos' JSON.

Decoding is strict: an unknown field or a missing required one fails, as it does in clients written in Go."""
import base64
import functools
import json
import subprocess

from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

from claims import check, equal
from cluster import TOP
from scheduler_api import JSON


@functools.cache
def _factory():
    files = [f"mesos/v1/{name}.proto" for name in ("scheduler", "executor", "master", "agent")]
    packed = subprocess.run(["protoc-c", "--include_imports", "--descriptor_set_out=/dev/stdout", *files],
                            cwd=TOP / "proto", stdout=subprocess.PIPE, check=True).stdout
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(packed).file:
        pool.Add(file)
    return message_factory.MessageFactory(pool)


def _new(name: str):
    return _factory().GetPrototype(_factory().pool.FindMessageTypeByName(f"mesos.v1.{name}"))()


def _value(field, value):
    if field.enum_type:
        return field.enum_type.values_by_number[value].name
    if field.message_type:
        return _dictionary(value)
    return base64.b64encode(value).decode() if field.type == field.TYPE_BYTES else value


def _dictionary(message) -> dict:
    found = {field.name: _value(field, field.default_value) for field in message.DESCRIPTOR.fields
             if field.has_default_value and not field.GetOptions().deprecated}
    for field, value in message.ListFields():
        if field.message_type and field.message_type.GetOptions().map_entry:
            found[field.name] = {key: _value(field.message_type.fields_by_name["value"], value[key]) for key in value}
        elif field.label == field.LABEL_REPEATED:
            found[field.name] = [_value(field, one) for one in value]
        else:
            found[field.name] = _value(field, value)
    return found


def encode(name: str, value: dict, encoding: str) -> bytes:
    """`name` is a message below mesos.v1, such as scheduler.Call. Required fields may be missing."""
    text = json.dumps(value).encode()
    return text if encoding == JSON else json_format.Parse(text, _new(name)).SerializePartialToString()


def decode(name: str, data: bytes, encoding: str) -> dict:
    message = _new(name)
    if encoding == JSON:
        check(data.isascii() and b"\n" not in data.rstrip(), f"not one line of ASCII: {data[:200]}")
        json_format.Parse(data, message)
    else:
        message.MergeFromString(data)
        message.DiscardUnknownFields()
        equal(len(message.SerializePartialToString()), len(data), f"bytes of known fields in a {name}")
    equal(message.FindInitializationErrors(), [], f"missing fields of a {name}")
    return json.loads(data) if encoding == JSON else _dictionary(message)
