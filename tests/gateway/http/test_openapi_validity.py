"""The OpenAPI document passes an independent validator."""

import pytest
from openapi_spec_validator import OpenAPIV31SpecValidator

from helios_gateway.http.openapi import openapi_document

pytestmark = pytest.mark.slow


def test_openapi_document_is_valid() -> None:
    assert [error.message for error in OpenAPIV31SpecValidator(openapi_document("1.0.0")).iter_errors()] == []


def test_openapi_validator_rejects_a_broken_reference() -> None:
    document = openapi_document("1.0.0")
    del document["info"]["title"]
    assert [error.message for error in OpenAPIV31SpecValidator(document).iter_errors()] == [
        "'title' is a required property"
    ]
