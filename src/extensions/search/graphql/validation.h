// Validation (section 5 of the specification), and the limits on depth and cost. Private to this module.
#pragma once

#include "extensions/search/graphql/document.h"
#include "extensions/search/graphql/error.h"
#include "extensions/search/graphql/schema.h"

namespace hansa::graphql {

// Adds an error for each rule that `document` breaks. Only a document without errors may be executed.
void validate(const Document& document, const Schema& schema, ErrorList& errors);

}  // namespace hansa::graphql
