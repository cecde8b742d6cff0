"""Fills ~/.boltz, or the folder given, with a random Boltz-2 checkpoint and the twenty amino acids, so that `boltz predict` needs no download.

The published checkpoint was not at hand, so its shapes may differ from these.
"""

import pickle
import sys
from dataclasses import asdict
from pathlib import Path

import torch
from boltz import main
from boltz.data import const
from boltz.model.layers import initialize
from boltz.model.models.boltz2 import Boltz2
from omegaconf import OmegaConf
from rdkit import Chem
from rdkit.Chem import AllChem

cache = Path(sys.argv[1] if len(sys.argv) > 1 else "~/.boltz").expanduser()
(cache / "mols").mkdir(parents=True)
(cache / "mols.tar").touch()
(cache / "boltz2_aff.ckpt").touch()
Chem.SetDefaultPickleProperties(Chem.PropertyPickleOptions.AllProps)
for name in const.canonical_tokens:
    molecule = Chem.MolFromSequence("A" if name == "UNK" else const.prot_token_to_letter[name])
    AllChem.EmbedMolecule(molecule, randomSeed=1)
    molecule.GetConformer().SetProp("name", "Computed")
    for atom in molecule.GetAtoms():
        atom.SetProp("name", atom.GetPDBResidueInfo().GetName().strip())
    (cache / "mols" / f"{name}.pkl").write_bytes(pickle.dumps(molecule))

shapes = {
    "atom_s": 128, "atom_z": 16, "token_s": 384, "token_z": 128, "num_bins": 64, "atom_feature_dim": 388, "alpha_pae": 1.0,
    "training_args": OmegaConf.create({"max_lr": 0, "weight_decay": 0, "diffusion_multiplicity": 1, "recycling_steps": 3}),
    "validation_args": {}, "diffusion_loss_args": {}, "validate_structure": False, "structure_prediction_training": False,
    "bond_type_feature": True, "fix_sym_check": True, "cyclic_pos_enc": True, "predict_bfactor": True,
    "use_templates": True, "use_templates_v2": True, "template_args": {"template_dim": 64, "template_blocks": 2},
    "embedder_args": {"atom_encoder_depth": 3, "atom_encoder_heads": 4, "add_mol_type_feat": True, "add_method_conditioning": True,
                      "add_modified_flag": True, "add_cyclic_flag": True},
    "score_model_args": {"atom_encoder_depth": 3, "atom_encoder_heads": 4, "token_transformer_depth": 24, "token_transformer_heads": 16,
                         "atom_decoder_depth": 3, "atom_decoder_heads": 4, "conditioning_transition_layers": 2},
    "confidence_model_args": {"add_s_to_z_prod": True, "add_s_input_to_s": True, "add_z_input_to_z": True, "confidence_args": {"use_separate_heads": True},
                              "pairformer_args": {"num_blocks": 8, "num_heads": 16, "v2": True}},
    "msa_args": asdict(main.MSAModuleArgs()), "pairformer_args": asdict(main.PairformerArgsV2()), "diffusion_process_args": asdict(main.Boltz2DiffusionParams()),
}  # fmt: skip
initialize.trunc_normal_init_ = lambda *_, **__: None  # it is slow, and the default weights are random too
weights = Boltz2(**shapes).state_dict()
torch.save({"state_dict": weights, "hyper_parameters": shapes, "pytorch-lightning_version": "2.5.0"}, cache / "boltz2_conf.ckpt")
print(sum(weight.numel() for weight in weights.values()), "random weights")
