"""Decides from the status of each node whether a cluster has settled. TestCluster.settled() waits for that."""

import sqlite3
import typing

import live_database
import verdicts


class Goal(typing.NamedTuple):
    """The revisions that each view and each watermark must reach. Only new content makes a watermark advance."""

    view: int
    watermark: int
    idle: bool = True  # While pushes continue, a member may always have some of their blobs to fetch.


def goal_of(node, status):
    if 'layout' not in status:  # Nodes on a bucket have no replicas.
        return Goal(status['revision'], 0)
    sql = "SELECT max(c) FROM kv WHERE k GLOB 'link/*' OR k GLOB 'manifest/*'"
    try:
        ((newest,),) = live_database.query(node.data / 'view.db', sql)
    except (FileNotFoundError, sqlite3.OperationalError) as error:  # The node is replacing its view.
        raise verdicts.NotYet(f'cannot read the view of node {node.number}: {error}') from None
    return Goal(status['revision'], newest or 0)


def obstacle(statuses, goal, replicas=None):
    """Returns why the cluster has not settled, or None if it has."""
    for status in statuses:
        if reason := next(obstacles_at_node(status, statuses, goal, replicas), None):
            return f'according to {status["self"]}, {reason}'
    return None


def obstacles_at_node(status, statuses, goal, replicas):
    members = {member['id']: member for member in status['members']}
    if set(members) != {one['self'] for one in statuses}:
        yield f'the members are {sorted(members)}'
    if status['revision'] < goal.view:
        yield f'its view has revision {status["revision"]} of {goal.view}'
    if status['health'] == 'down' or status['drift'] or not status['metadata'].get('reachable'):
        yield f'it is {status["health"]}: {status["degraded"]} {status["drift"]} {status["metadata"]}'
    unavoidable = status.get('voters', {}).get('degraded', []) if len(members) == 2 else []  # Two voters are too few.
    yield from (sentence for sentence in status['degraded'] if sentence not in unavoidable)
    yield from (f'{name} is down' for name, member in members.items() if not member['alive'])
    if 'layout' in status:
        if replicas not in (None, status['layout']['replicas']):
            yield f'the layout has {status["layout"]["replicas"]} replicas'
        for name, member in members.items():
            if reason := missing_replicas(member, goal.watermark):
                yield f'{name} {reason}'
            elif goal.idle and member['repair']['pending']:
                yield f'{name} has {member["repair"]["pending"]} blobs to fetch'


def missing_replicas(member, revision):
    """A healthy status is not enough: the member that took an upload counts as a copy until the others have theirs."""
    watermark = member['watermark']
    if not member['in_layout']:
        return 'is not in the layout'
    if not watermark or not watermark['full'] or watermark['exceptions'] or watermark['revision'] < revision:
        return f'lacks replicas up to revision {revision}: {watermark}'
    return None
