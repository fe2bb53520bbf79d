package layout

// SupersedesName has the time up to which a restored or converted volume takes the place of the
// volume that Kubernetes remembers. Ours.
const SupersedesName = "kaas-supersedes"
