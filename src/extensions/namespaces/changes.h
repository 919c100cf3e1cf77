// The handlers that change namespaces. Each change is written to the audit log. See caller.h.
#pragma once

#include "extensions/namespaces/caller.h"
#include "extensions/namespaces/requests.h"
#include "host/api/admin/serve.h"

namespace hansa::namespaces {

// REQUIRES: the caller is an administrator, and check_may_change() has passed.
api::Reply<answers::Namespace> create_namespace(const Request& request, const requests::NewNamespace& sent);
api::Reply<answers::Namespace> delete_namespace(const Request& request, const requests::NamespaceDeletion& sent);

// Checks that the caller owns each namespace. REQUIRES: check_may_change() has passed.
api::Reply<answers::AppliedNamespaces> apply_namespaces(const Request& request,
                                                        const requests::NamespaceApplication& sent);

// REQUIRES: check_may_manage() has passed.
api::Reply<answers::Namespace> change_namespace(const Request& request, const requests::NamespaceChange& sent);
api::Reply<answers::Namespace> set_member(const Request& request, const requests::NamespaceMemberChange& sent);
api::Reply<answers::Namespace> remove_member(const Request& request, const requests::NamespaceMemberRemoval& sent);
api::Reply<answers::Robot> create_robot(const Request& request, const requests::NewRobot& sent);
api::Reply<answers::Robot> change_robot(const Request& request, const requests::RobotChange& sent);
api::Reply<answers::Robot> rotate_robot(const Request& request, const requests::RobotRotation& sent);
api::Reply<answers::Robot> revoke_old_secrets(const Request& request, const requests::OneRobot& sent);
api::Reply<answers::Robot> delete_robot(const Request& request, const requests::OneRobot& sent);

// Checks that the caller is a maintainer.
api::Reply<answers::DescribedRepository> describe_repository(const Request& request,
                                                             const requests::RepositoryDescription& sent);

// REQUIRES: the caller is the local operator.
api::Reply<answers::ResumedRobots> resume_robots(const Request& request, const requests::RobotResumption& sent);

}  // namespace hansa::namespaces
