"""Find the leader of a simulation."""

from helios_gateway.simulation.engine.simulation import Simulation


def leader_of(simulation: Simulation) -> str:
    views = [simulation.view(node) for node in simulation.members()]
    return max((view for view in views if view.is_running and view.role == "Leader"), key=lambda view: view.term).id
