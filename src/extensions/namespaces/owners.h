// Tells the history of tags what the records of namespaces say. See history::Owners.
#pragma once

#include "extensions/history/owners.h"

namespace hansa::namespaces {

class NamespaceOwners final : public history::Owners {
 public:
  Result<std::optional<history::Terms>> terms_of(catalog::Snapshot& view, std::string_view group) const override;
  Result<bool> manages(catalog::Snapshot& view, const auth::Access& who, std::string_view scope) const override;
};

}  // namespace hansa::namespaces
