#include "host/server/last_contact.h"

#include <chrono>
#include <nlohmann/json.hpp>

#include "base/json_fields.h"
#include "net/pki/files.h"

namespace hansa::server {
namespace {

constexpr const char* last_contact_file = "/last-contact.json";

}  // namespace

void for_fields(Is<LastContact> auto& contact, auto field) {
  field("cluster", contact.cluster);
  field("places", contact.places);
  field("revision", contact.revision);
  auto at_ms = std::chrono::floor<std::chrono::milliseconds>(contact.at.time_since_epoch()).count();
  field("at_ms", at_ms);
  if constexpr (field.reads) contact.at = io::WallTime(std::chrono::milliseconds(at_ms));
}

std::optional<LastContact> read_last_contact(io::Disk& disk, const std::string& directory) {
  const std::string text = pki::read_file(disk, directory + last_contact_file).value_or("");
  auto contact = decode_fields<LastContact>(text, Strictness::complete);
  return contact ? std::optional(*std::move(contact)) : std::nullopt;
}

Result<void> write_last_contact(io::Disk& disk, const std::string& directory, const LastContact& contact) {
  return pki::replace_file(disk, directory + last_contact_file, encode_fields(contact), io::OpenMode::create);
}

}  // namespace hansa::server
