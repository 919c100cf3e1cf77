#include "extensions/namespaces/edits.h"

#include <fmt/core.h>

#include <utility>

#include "catalog/internal_repository.h"

namespace hansa::namespaces {

bool names_robot(const Member& member) {
  return !member.is_group && !auth::namespace_of_robot(member.name).empty();
}

bool is_name(std::string_view name) {
  return name.size() <= max_name_bytes && !name.contains('/') && oci::RepositoryName::parse(name) &&
         !catalog::is_internal(name);
}

std::string field_of(const Error& error) {
  return error.details && error.details->contains("field") ? error.details->at("field") : "";
}

Error in_application(Error error, std::size_t position, std::string_view name) {
  const std::string entry = fmt::format("namespaces[{}]", position);
  const std::string field = field_of(error);
  error.message = (is_name(name) ? "namespace " + std::string(name) : entry) + ": " + error.message;
  const std::string path = field == "confirm" ? field : (field.empty() ? entry : entry + "." + field);
  return std::move(error).with_details({{"field", path}, {"entry", std::to_string(position)}});
}

}  // namespace hansa::namespaces
