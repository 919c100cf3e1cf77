#include "cluster/managed_etcd/voter_registration.h"

#include "catalog/plan/record_writes.h"
#include "catalog/records/key_names.h"
#include "catalog/records/record_json.h"

namespace hansa::managed_etcd {
namespace {

constexpr std::string_view registration_prefix = catalog::key_name::voter;

// The stored name of each state.
constexpr std::pair<RegistrationState, std::string_view> state_names[] = {{RegistrationState::requested, "requested"},
                                                                          {RegistrationState::granted, "granted"},
                                                                          {RegistrationState::started, "started"},
                                                                          {RegistrationState::verified, "verified"},
                                                                          {RegistrationState::diverged, "diverged"}};

std::string_view stored_name(RegistrationState state) {
  for (const auto& [value, name] : state_names) {
    if (value == state) return name;
  }
  return {};
}

RegistrationState parse_state(std::string_view text) {
  for (const auto& [value, name] : state_names) {
    if (name == text) return value;
  }
  return RegistrationState::unknown;
}

}  // namespace

std::string registration_key(const std::string& node) {
  return std::string(registration_prefix) + node;
}

std::string member_text(std::uint64_t id) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string out;
  for (; id != 0; id /= 16) out.insert(out.begin(), digits[id % 16]);
  return out;
}

void for_fields(Is<VoterRegistration> auto& record, auto field) {
  field("op", record.operation);
  field("disk", record.disk);
  field("peer", record.peer_url);
  field("client", record.client_url);
  field("member", record.member);
  field("initial", record.initial);
  std::string state(stored_name(record.state));
  field("state", state);
  if constexpr (field.reads) record.state = parse_state(state);
}

static std::string write_voter_record(const VoterRegistration& record, std::string_view operation) {
  Json object = json_of(record);
  object.update(catalog::json::begin(operation));
  return format_json(object);
}

static Result<VoterRegistration> read_voter_record(std::string_view value) {
  auto record = decode_fields<VoterRegistration>(value, Strictness::complete);
  if (!record) return make_error(ErrorCode::corrupt, "failed to parse a stored voter registration");
  return record;
}

constinit const catalog::Codec<VoterRegistration> VoterRegistration::codec{"voter registration", write_voter_record,
                                                                           read_voter_record};

Result<std::vector<RegistrationEntry>> read_registrations(catalog::Snapshot& view) {
  std::vector<RegistrationEntry> out;
  const auto add = [&out](const meta::KeyValue& stored, VoterRegistration record) -> Result<void> {
    out.push_back({stored.key.substr(registration_prefix.size()), std::move(record), stored.mod});
    return {};
  };
  HANSA_RETURN_IF_ERROR(catalog::for_each_record<VoterRegistration>(view, registration_prefix, add));
  return out;
}

Result<std::optional<RegistrationEntry>> read_registration(catalog::Snapshot& view, const std::string& node) {
  HANSA_TRY(auto stored, catalog::find_stored<VoterRegistration>(view, registration_key(node)));
  if (!stored) return std::nullopt;
  return RegistrationEntry{node, std::move(stored->record), stored->mod};
}

Result<catalog::Plan> plan_registration(const catalog::Planning& planning, const std::string& node,
                                        VoterRegistration record, catalog::Revision mod) {
  HANSA_TRY(const auto now, planning.view.mod_of(registration_key(node)));
  if (now != mod)
    return make_error(ErrorCode::conflict, "the voter registration of node " + node + " changed concurrently");
  return catalog::plan_replace(planning, registration_key(node), mod, record);
}

}  // namespace hansa::managed_etcd
