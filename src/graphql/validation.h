// Validation (section 5 of the specification), and the limits on depth and cost. Private to this module.
#pragma once

#include "graphql/document.h"
#include "graphql/error.h"
#include "graphql/schema.h"

namespace hansa::graphql {

// Adds an error for each rule that `document` breaks. Only a document without errors may be executed.
void validate(const Document& document, const Schema& schema, ErrorList& errors);

}  // namespace hansa::graphql
